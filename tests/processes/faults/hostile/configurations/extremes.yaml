election: "orders\u0000\u202e"
ttl: 99999999999999999999s
voters:
- {name: "", url: "redis://:@:99999/-1"}
- {name: "a b", url: "redis://[::1"}
- 7
