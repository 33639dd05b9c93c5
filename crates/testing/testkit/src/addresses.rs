//! Addresses with a password, as other clients and frameworks write them. Quorate accepts only some.

/// Each piece of each password has this text. It is in small letters, because parsers change the case of a host.
pub const PASSWORD_MARK: &str = "zq7";

/// With `{}` for the password.
const SPELLINGS: [&str; 34] = [
    "redis://:{}@cache.invalid:6379/1",
    "rediss://app:{}@cache.invalid",
    "REDIS://:{}@cache.invalid",
    "redis://cache.invalid?password={}",
    "redis://cache.invalid:6379?auth={}&db=1",
    "redis://cache.invalid:6379/0;password={}",
    "redis://cache.invalid:6379:{}",
    "redis://cache.invalid/0/{}",
    "redis:?host[one.invalid:26379]&auth={}&redis_sentinel=main",
    "redis::{}@cache.invalid",
    "cache.invalid:6379?auth={}",
    "cache.invalid:6379?auth[user]=app&auth[pass]={}",
    "tcp://cache.invalid:6379?auth[]=app&auth[]={}",
    "tls://{}@cache.invalid:6380",
    "app:{}@cache.invalid:6379",
    "{}@cache.invalid:6379",
    "cache.invalid:6380,password={},ssl=True",
    "password={},cache.invalid:6380",
    "cache.invalid:6379,100,{},0",
    "tcp,cache.invalid:6379,100,{},0",
    "Host=cache.invalid;Port=6379;Pwd={}",
    "host=cache.invalid port=6379 password={}",
    "redis-cli -h cache.invalid -a {}",
    r#"{"host":"cache.invalid","password":"{}"}"#,
    "jdbc:redis://cache.invalid:6379/0?password={}",
    "redis-sentinel://{}@s1.invalid:26379,s2.invalid:26379/0#main",
    "sentinel://:{}@s1.invalid:26379;sentinel://:{}@s2.invalid:26379",
    "redis+sentinel://:{}@s1.invalid,s2.invalid/main",
    "redis+sentinel://s1.invalid/main?sentinel_password={}",
    "redis+sentinel://s1.invalid/main&auth={}",
    "redis+cluster://:{}@n1.invalid,n2.invalid",
    "unix://:{}@/nonexistent/redis.sock",
    "unix:///nonexistent/redis.sock,password={}",
    "/nonexistent/redis.sock?auth={}",
];

/// Each spelling so many times: first with a plain password, then with seeded ones that have unencoded signs.
pub fn with_passwords(rounds: usize) -> Vec<String> {
    let mut rng = fastrand::Rng::with_seed(1);
    let mut addresses = Vec::new();
    for round in 0..rounds {
        for spelling in SPELLINGS {
            let signs = if round == 0 { 0 } else { rng.usize(1..4) };
            let mut password = PASSWORD_MARK.to_owned();
            for _ in 0..signs {
                password.extend(rng.choice(*b"=,@/?#&:;%+ 1").map(char::from));
                password.push_str(if rng.bool() { PASSWORD_MARK } else { "" });
            }
            addresses.push(spelling.replace("{}", &password));
        }
    }
    addresses
}
