//! The leases of `quorate agent`: the library's locks and leaderships, held for other programs, which ask over HTTP.
//!
//! The library takes and renews them, and [`quorate_proto::lease`] decides what a client is promised and when a name may
//! be released. Nothing is stored: a restarted agent is a new candidate, which waits for the old one's leases to expire.

mod broker;
mod campaigns;
mod held;
mod refusal;
mod request;
mod routes;

use axum::Router;
use quorate_agent::LeaseContext;
use quorate_config::Config;

use self::broker::Leases;

impl crate::Voters {
    /// For `quorate agent` alone, and no part of the API: the routes of leases, and a future that ends after the
    /// shutdown, when all leases are released. Must be called within the runtime of the elections, which has one thread.
    #[doc(hidden)]
    pub fn serve_leases(
        config: &Config,
        context: LeaseContext,
    ) -> (Router, impl Future<Output = ()> + use<>) {
        let leases = Leases::new(config, context);
        (routes::router(leases.clone()), async move { leases.all_released().await })
    }
}
