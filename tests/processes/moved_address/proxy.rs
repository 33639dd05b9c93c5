//! A proxy that keeps its clients' connections when it changes the server, as those of managed services do.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread;

use super::elections::assert_newcomer_waits;
use super::fixture::{Fixture, PASSWORD, Target};
use super::{FOLLOWS, TIME_TO_WIN, assert_logged, side_by_side};

/// Sends each request to the port that `target` has at that time. Listens until the process ends.
fn start_proxy(target: Arc<AtomicU16>) -> u16 {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let target = Arc::clone(&target);
            thread::spawn(move || serve(&client, &target));
        }
    });
    port
}

fn serve(mut client: &TcpStream, target: &AtomicU16) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut port = target.load(Ordering::SeqCst);
    let mut server = attach(TcpStream::connect((Ipv4Addr::LOCALHOST, port))?, client)?;
    let mut bytes = vec![0; 1 << 20];
    while let count @ 1.. = client.read(&mut bytes)? {
        if port != target.load(Ordering::SeqCst) {
            port = target.load(Ordering::SeqCst);
            server.shutdown(Shutdown::Write)?;
            server = attach(log_in(port)?, client)?;
        }
        server.write_all(&bytes[..count])?;
    }
    server.shutdown(Shutdown::Both)
}

/// Passes the server's responses to the client from now on.
fn attach(server: TcpStream, client: &TcpStream) -> io::Result<TcpStream> {
    server.set_nodelay(true)?;
    let mut from = server.try_clone()?;
    let mut to = client.try_clone()?;
    thread::spawn(move || io::copy(&mut from, &mut to));
    Ok(server)
}

/// Repeats the client's handshake, and discards the responses.
fn log_in(port: u16) -> io::Result<TcpStream> {
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    write!(server, "HELLO 3 AUTH quorate {PASSWORD}\r\nPING\r\n")?;
    let mut responses = Vec::new();
    while !responses.ends_with(b"+PONG\r\n") {
        let mut byte = [0];
        server.read_exact(&mut byte)?;
        responses.extend(byte);
    }
    Ok(server)
}

/// The leader's own reservation must not block it or the others once its open connection leads there, too.
#[test]
#[ignore = "tier 2"]
fn one_leads_after_proxy_moves_open_connections_too() {
    let rows = [(Target::Replica, "none"), (Target::Empty, "none"), (Target::Replica, "data")];
    side_by_side(rows, |(target, trust)| {
        let mut fixture = Fixture::unused(target, quorate_testkit::Version::Redis70);
        fixture.environment.push(("QUORATE_TRUST_SERVERS", trust));
        let upstream = Arc::new(AtomicU16::new(fixture.old.port()));
        fixture.address.redirect_new_connections(start_proxy(Arc::clone(&upstream)));
        fixture.elect();
        fixture.move_address();
        let newcomer = fixture.launch("newcomer");
        assert_newcomer_waits(&mut fixture, newcomer);

        upstream.store(fixture.new.port(), Ordering::SeqCst);
        fixture.await_leader_on_new_server();
        let leader = fixture.sample().pop().unwrap();
        let term = fixture.candidate(&leader).term();
        fixture.watch(TIME_TO_WIN);
        fixture.candidate(&leader).assert_still_leads(term);
        fixture.candidates.iter().for_each(|candidate| assert_logged(candidate, [(FOLLOWS, 0)]));
    });
}
