election: [1, 2]
ttl: {seconds: 10}
voters: 3
http: true
log: -1e309
