//! `examples/stream.rs`: the shards of a Redis stream, read by programs that start and stop.

use nix::sys::signal::Signal;
use quorate_local_redis::LocalServer;
use quorate_testkit::Version;
use quorate_testkit::candidate::{Voters as Servers, boot_time, eventually};
use quorate_testkit::forwarder::Forwarder;

use crate::TTL;
use crate::example::Program;

const SHARDS: usize = 16;
/// Writes messages with these numbers to all shards.
const PRODUCE: &str = "for shard = 0, 15 do for number = ARGV[1], ARGV[2] do
  redis.call('XADD', 'orders-' .. shard, '*', 'text', string.format('%d', number)) end end";

/// The Redis with the stream; no voter.
struct Stream {
    server: LocalServer,
    written: usize,
}

impl Stream {
    /// Writes `count` more messages to each shard.
    fn write(&mut self, count: usize) {
        let first = self.written + 1;
        let last = self.written + count;
        self.server.command(&["EVAL", PRODUCE, "0", &first.to_string(), &last.to_string()]).unwrap();
        self.written = last;
    }

    fn results(&self, shard: usize) -> Vec<String> {
        let results = self.server.command(&["LRANGE", &format!("orders-{shard}:done"), "0", "-1"]).unwrap();
        results.lines().map(str::to_owned).collect()
    }

    /// How many late steps were refused.
    fn refused(&self) -> usize {
        let of_shard = |shard| {
            let refused = self.server.command(&["HGET", &format!("orders-{shard}:position"), "refused"]);
            refused.unwrap().parse().unwrap_or(0)
        };
        (0..SHARDS).map(of_shard).sum()
    }

    fn is_done(&self) -> bool {
        (0..SHARDS).all(|shard| self.results(shard).len() >= self.written)
    }
}

/// A program, and how many shards it serves.
struct Consumer {
    program: Program,
    serves: usize,
}

impl Consumer {
    fn start(stream: &str, servers: &Servers) -> Self {
        Self { program: Program::start_with("stream", &["orders", stream], servers), serves: 0 }
    }

    fn serves(&mut self) -> usize {
        for line in self.program.lines.try_iter() {
            // Shown only if the test fails.
            println!("{:.1?} {}: {line}", boot_time(), self.program.process.id());
            if line.starts_with("serving ") {
                self.serves += 1;
            } else if line.starts_with("stopping ") {
                self.serves -= 1;
            }
        }
        self.serves
    }
}

fn wait_until_balanced(consumers: &mut [&mut Consumer]) {
    let min = SHARDS / consumers.len();
    let max = SHARDS.div_ceil(consumers.len());
    eventually("all shards are served, and evenly", || {
        let served: Vec<_> = consumers.iter_mut().map(|consumer| consumer.serves()).collect();
        served.iter().sum::<usize>() == SHARDS && served.iter().all(|count| (min..=max).contains(count))
    });
}

#[test]
#[ignore = "tier 3"]
fn stream_example_handles_messages_once_in_order_under_faults() {
    let servers = Servers::warmed_up(3, TTL);
    let mut stream = Stream { server: Version::Redis70.start(), written: 0 };
    let url = stream.server.url();
    let network = Forwarder::to(stream.server.port());

    stream.write(50);
    let mut killed = Consumer::start(&network.url(), &servers);
    let [mut stopped, mut stays] = [(); 2].map(|()| Consumer::start(&url, &servers));
    wait_until_balanced(&mut [&mut killed, &mut stopped, &mut stays]);

    eventually("every shard is read", || stream.is_done());

    // One is killed while its results are on their way.
    stream.write(100);
    network.cut_requests();
    eventually("a result is on its way", || network.has_delayed_request());
    killed.program.process.signal(Signal::SIGKILL);
    let mut added = Consumer::start(&url, &servers);
    wait_until_balanced(&mut [&mut added, &mut stopped, &mut stays]);
    eventually("the others have done its work", || stream.is_done());
    let refused = stream.refused();
    network.heal();
    eventually("what comes late is refused", || stream.refused() > refused);

    stream.write(100);
    stopped.program.process.signal(Signal::SIGTERM);
    stopped.program.line("released");
    assert!(stopped.program.process.wait().unwrap().success());
    wait_until_balanced(&mut [&mut added, &mut stays]);
    stream.write(10);
    eventually("everything is done", || stream.is_done());

    let wanted: Vec<_> = (1..=stream.written).map(|number| format!("done: {number}")).collect();
    for shard in 0..SHARDS {
        assert_eq!(stream.results(shard), wanted, "shard {shard}");
    }
}
