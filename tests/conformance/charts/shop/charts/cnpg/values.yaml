cluster: {instances: 3, postgresql: {synchronous: {}}}
