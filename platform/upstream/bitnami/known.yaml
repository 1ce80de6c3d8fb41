owner: {}
safest: {}
