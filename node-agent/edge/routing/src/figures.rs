//! What is counted, by CloudWatch's names. One addition each; whoever asks reads them.

use std::sync::atomic::{AtomicU64, Ordering};

use http::StatusCode;

/// Upper bounds of a target's response time, in milliseconds.
pub const RESPONSE_BUCKETS_MS: [u64; 12] = [1, 2, 5, 10, 25, 50, 100, 250, 500, 1_000, 5_000, 30_000];

/// A number that only grows, or one that goes up and down.
#[derive(Debug, Default)]
pub struct Figure(AtomicU64);

impl Figure {
    /// One more.
    pub fn count(&self) {
        self.add(1);
    }

    /// So many more.
    pub fn add(&self, number: u64) {
        self.0.fetch_add(number, Ordering::Relaxed);
    }

    /// One less.
    pub fn drop_one(&self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }

    /// Returns the number, and starts again at zero.
    #[must_use]
    pub fn take(&self) -> u64 {
        self.0.swap(0, Ordering::Relaxed)
    }

    /// As it is now.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Of a load balancer.
#[derive(Debug, Default)]
#[allow(missing_docs, reason = "they have CloudWatch's names, which docs/operations/edge.md explains")]
pub struct BalancerFigures {
    pub requests: Figure,
    pub elb_3xx: Figure,
    pub elb_4xx: Figure,
    pub elb_5xx: Figure,
    pub elb_500: Figure,
    pub elb_502: Figure,
    pub elb_503: Figure,
    pub elb_504: Figure,
    pub redirects: Figure,
    pub redirects_too_long: Figure,
    pub fixed_responses: Figure,
    pub rule_evaluations: Figure,
    pub grpc_requests: Figure,
    pub desync_requests: Figure,
    pub active_connections: Figure,
    pub new_connections: Figure,
    pub rejected_connections: Figure,
    pub tls_errors: Figure,
    pub processed_bytes: Figure,
    pub client_resets: Figure,
    pub target_resets: Figure,
    pub elb_resets: Figure,
}

impl BalancerFigures {
    /// Counts an answer that no target gave.
    pub fn answered(&self, status: StatusCode) {
        match status.as_u16() / 100 {
            3 => self.elb_3xx.count(),
            4 => self.elb_4xx.count(),
            5 => self.elb_5xx.count(),
            _ => {}
        }
        match status.as_u16() {
            500 => self.elb_500.count(),
            502 => self.elb_502.count(),
            503 => self.elb_503.count(),
            504 => self.elb_504.count(),
            _ => {}
        }
    }
}

/// Of a target group.
#[derive(Debug, Default)]
#[allow(missing_docs, reason = "they have CloudWatch's names, which docs/operations/edge.md explains")]
pub struct GroupFigures {
    pub requests: Figure,
    pub target_2xx: Figure,
    pub target_3xx: Figure,
    pub target_4xx: Figure,
    pub target_5xx: Figure,
    pub connection_errors: Figure,
    pub non_sticky: Figure,
    pub unhealthy_routing: Figure,
    /// The total microseconds of the answers in each bucket of `responses`.
    pub response_micros: [Figure; RESPONSE_BUCKETS_MS.len() + 1],
    /// Answers by time, each in one bucket; the last has all that were slower than the highest bound.
    pub responses: [Figure; RESPONSE_BUCKETS_MS.len() + 1],
}

impl GroupFigures {
    /// Counts a target's answer, whose headers came after so many microseconds.
    pub fn answered(&self, status: StatusCode, micros: u64) {
        match status.as_u16() / 100 {
            2 => self.target_2xx.count(),
            3 => self.target_3xx.count(),
            4 => self.target_4xx.count(),
            5 => self.target_5xx.count(),
            _ => {}
        }
        let bucket = RESPONSE_BUCKETS_MS.iter().position(|bound| micros <= bound * 1_000);
        let bucket = bucket.unwrap_or(RESPONSE_BUCKETS_MS.len());
        self.response_micros[bucket].add(micros);
        self.responses[bucket].count();
    }
}
