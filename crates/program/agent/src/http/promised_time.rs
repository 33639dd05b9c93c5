//! `forMs` on the routes that say whether this candidate leads.

use std::time::Duration;

use axum::http::StatusCode;

use super::Endpoints;
use super::election_lookup::{ErrorResponse, query_values};

impl Endpoints {
    /// For how long a yes to this request keeps others from leading. Zero except under `quorate run`.
    pub(super) fn time_to_promise(&self, query: Option<&str>) -> Result<Duration, ErrorResponse> {
        let Some(promises) = &self.promises else { return Ok(Duration::ZERO) };
        let Some(given) = query_values(query, "forMs").next() else { return Ok(promises.default_time) };
        let time = given.parse().ok().map(Duration::from_millis);
        time.filter(|time| *time <= promises.max_time).ok_or_else(|| {
            let max_ms = promises.max_time.as_millis();
            let message = format!(
                "forMs={given:?} cannot be promised; give whole milliseconds from 0 to {max_ms} (timing.stopGrace), or ask /verify for more"
            );
            ErrorResponse(StatusCode::BAD_REQUEST, message)
        })
    }
}
