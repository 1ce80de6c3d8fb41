# ZITADEL's settings that are the same on every node; zitadel.py adds addresses and secrets.
ExternalSecure: true
TLS: {Enabled: false}
Log: {Level: warn}
# Login v2 is a server of its own. Applications that do not ask for it get login v1, which is part of this program.
DefaultInstance:
  Features: {LoginV2: {Required: false}}
  # Each page of login v1 loads the texts of every allowed language, which takes a seventh of ZITADEL's CPU.
  Restrictions: {AllowedLanguages: [en]}
Caches:
  Connectors:
    Redis:
      Enabled: true
      # Redis 7.0 refuses two commands with which the client greets it, and the breaker counts each refusal as a failure.
      # This turns one off. The other is sent only once, but is enough to exceed any ratio of failures.
      DisableIndentity: true
      CircuitBreaker:
        MaxFailureRatio: 0
        # The greeting of a new connection also counts as a request. With the default of 1, the breaker never closes.
        MaxRetryRequests: 50
        Timeout: 2s
  Instance: {Connector: redis, MaxAge: 1h, LastUseAge: 10m}
  Organization: {Connector: redis, MaxAge: 1h, LastUseAge: 10m}
SystemDefaults:
  PasswordHasher:
    Hasher: {Algorithm: bcrypt}
    Limits: {Bcrypt: {MinCost: 4}}
