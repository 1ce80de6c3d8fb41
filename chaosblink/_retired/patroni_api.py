"""The program that asked Patroni's API before it could have TLS or another port."""

ASK_PATRONI = (
    "from http.client import HTTPConnection as C; "
    "c = C('localhost', 8008, 2); c.request('GET', '/config'); print(c.getresponse().read().decode())"
)
