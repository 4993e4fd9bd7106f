//! `GET /metrics`: what CloudWatch would have of load balancers, in OpenMetrics' text form, under CloudWatch's names. Read when somebody asks;
//! docs/operations/edge.md lists them.

use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use drydock_model::browsers::{PublicNames, Way};
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as State;
use drydock_routing::figures::{BalancerFigures, Figure, GroupFigures, RESPONSE_BUCKETS_MS};
use drydock_routing::{Group, Routes};
use http::header::CONTENT_TYPE;
use http::uri::Authority;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;

use crate::edge::Edge;
use crate::http::body::{Downward, What};
use crate::limits::ACCEPT_PAUSE;
use crate::link::Link;

const FORMAT: HeaderValue = HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8");
/// A request must have come as a whole within this.
const HEAD_MAX: Duration = Duration::from_secs(10);

type OfBalancer = (&'static str, &'static str, fn(&BalancerFigures) -> &Figure);
type OfGroup = (&'static str, &'static str, fn(&GroupFigures) -> &Figure);

/// What only grows, of a load balancer. Each description starts with CloudWatch's name.
pub(crate) const BALANCER_COUNTERS: [OfBalancer; 21] = [
    ("request_count", "RequestCount: requests that had a target", |f| &f.requests),
    ("httpcode_elb_3xx_count", "HTTPCode_ELB_3XX_Count: redirects", |f| &f.elb_3xx),
    ("httpcode_elb_4xx_count", "HTTPCode_ELB_4XX_Count", |f| &f.elb_4xx),
    ("httpcode_elb_5xx_count", "HTTPCode_ELB_5XX_Count", |f| &f.elb_5xx),
    ("httpcode_elb_500_count", "HTTPCode_ELB_500_Count", |f| &f.elb_500),
    ("httpcode_elb_502_count", "HTTPCode_ELB_502_Count", |f| &f.elb_502),
    ("httpcode_elb_503_count", "HTTPCode_ELB_503_Count", |f| &f.elb_503),
    ("httpcode_elb_504_count", "HTTPCode_ELB_504_Count", |f| &f.elb_504),
    ("http_redirect_count", "HTTP_Redirect_Count", |f| &f.redirects),
    ("http_redirect_url_limit_exceeded_count", "HTTP_Redirect_Url_Limit_Exceeded_Count", |f| &f.redirects_too_long),
    ("http_fixed_response_count", "HTTP_Fixed_Response_Count", |f| &f.fixed_responses),
    ("rule_evaluations", "RuleEvaluations: rules that requests were compared with", |f| &f.rule_evaluations),
    ("grpc_request_count", "GrpcRequestCount", |f| &f.grpc_requests),
    ("desync_mitigation_mode_non_compliant_request_count", "DesyncMitigationMode_NonCompliant_Request_Count", |f| {
        &f.desync_requests
    }),
    ("new_connection_count", "NewConnectionCount, NewFlowCount: connections of clients", |f| &f.new_connections),
    ("client_tls_negotiation_error_count", "ClientTLSNegotiationErrorCount", |f| &f.tls_errors),
    ("rejected_connection_count", "RejectedConnectionCount: connections above the limit", |f| &f.rejected_connections),
    ("processed_bytes", "ProcessedBytes: bytes from and to clients", |f| &f.processed_bytes),
    ("tcp_client_reset_count", "TCP_Client_Reset_Count: connections that clients reset", |f| &f.client_resets),
    ("tcp_target_reset_count", "TCP_Target_Reset_Count: connections that targets reset", |f| &f.target_resets),
    ("tcp_elb_reset_count", "TCP_ELB_Reset_Count: connections that the load balancer reset", |f| &f.elb_resets),
];

/// The same of a target group.
pub(crate) const GROUP_COUNTERS: [OfGroup; 8] = [
    ("target_request_count", "RequestCount by target group", |f| &f.requests),
    ("httpcode_target_2xx_count", "HTTPCode_Target_2XX_Count", |f| &f.target_2xx),
    ("httpcode_target_3xx_count", "HTTPCode_Target_3XX_Count", |f| &f.target_3xx),
    ("httpcode_target_4xx_count", "HTTPCode_Target_4XX_Count", |f| &f.target_4xx),
    ("httpcode_target_5xx_count", "HTTPCode_Target_5XX_Count", |f| &f.target_5xx),
    ("target_connection_error_count", "TargetConnectionErrorCount", |f| &f.connection_errors),
    ("non_sticky_request_count", "NonStickyRequestCount: requests without a usable stickiness cookie", |f| {
        &f.non_sticky
    }),
    (
        "unhealthy_routing_request_count",
        "UnhealthyRoutingRequestCount: requests sent while too few targets were healthy",
        |f| &f.unhealthy_routing,
    ),
];

/// The text that is being written.
#[derive(Default)]
struct Page(String);

impl Page {
    /// Writing to a text never fails.
    fn line(&mut self, line: std::fmt::Arguments<'_>) {
        let _ = self.0.write_fmt(line);
        self.0.push('\n');
    }

    fn family(&mut self, name: &str, kind: &str, help: &str) {
        self.line(format_args!("# TYPE drydock_elb_{name} {kind}"));
        self.line(format_args!("# HELP drydock_elb_{name} {help}"));
    }
}

/// The page of all that routes lead to.
fn page(routes: &Routes<Link>) -> String {
    let mut page = Page::default();
    for (name, help, figure) in BALANCER_COUNTERS {
        page.family(name, "counter", help);
        for balancer in routes.balancers.values() {
            let value = figure(&balancer.figures).get();
            page.line(format_args!("drydock_elb_{name}_total{{load_balancer=\"{}\"}} {value}", balancer.name));
        }
    }
    page.family("active_connection_count", "gauge", "ActiveConnectionCount, ActiveFlowCount");
    for balancer in routes.balancers.values() {
        let value = balancer.figures.active_connections.get();
        page.line(format_args!("drydock_elb_active_connection_count{{load_balancer=\"{}\"}} {value}", balancer.name));
    }
    let groups: Vec<(String, &Group<Link>)> =
        routes.groups.values().map(|group| (labels(routes, group), &**group)).collect();
    for (name, help, figure) in GROUP_COUNTERS {
        page.family(name, "counter", help);
        for (labels, group) in &groups {
            page.line(format_args!("drydock_elb_{name}_total{{{labels}}} {}", figure(&group.kept.figures).get()));
        }
    }
    hosts(&mut page, &groups);
    response_times(&mut page, &groups);
    page.0 + "# EOF\n"
}

/// A group has one load balancer, or none.
fn labels(routes: &Routes<Link>, group: &Group<Link>) -> String {
    let mut listeners = routes.listeners.values();
    let used = listeners.find(|listener| listener.groups().any(|used| used.arn == group.arn));
    let balancer = used.map_or("", |listener| &listener.balancer.name);
    format!("load_balancer=\"{balancer}\",target_group=\"{}\"", group.name)
}

fn hosts(page: &mut Page, groups: &[(String, &Group<Link>)]) {
    let kinds: [(&str, &str, &[State]); 2] = [
        ("healthy_host_count", "HealthyHostCount", &[State::Healthy]),
        ("unhealthy_host_count", "UnHealthyHostCount", &[State::Unhealthy, State::UnhealthyDraining]),
    ];
    for (name, help, states) in kinds {
        page.family(name, "gauge", help);
        for (labels, group) in groups {
            let count = group.targets.iter().filter(|target| states.contains(&target.state)).count();
            page.line(format_args!("drydock_elb_{name}{{{labels}}} {count}"));
        }
    }
}

fn response_times(page: &mut Page, groups: &[(String, &Group<Link>)]) {
    let name = "target_response_time_seconds";
    page.family(name, "histogram", "TargetResponseTime: the time until a target's response headers");
    page.line(format_args!("# UNIT drydock_elb_{name} seconds"));
    for (labels, group) in groups {
        let figures = &group.kept.figures;
        let mut count = 0;
        for (at, figure) in figures.responses.iter().enumerate() {
            count += figure.get();
            let bound = RESPONSE_BUCKETS_MS.get(at).map_or_else(|| "+Inf".to_owned(), |ms| seconds(ms * 1_000));
            page.line(format_args!("drydock_elb_{name}_bucket{{{labels},le=\"{bound}\"}} {count}"));
        }
        page.line(format_args!("drydock_elb_{name}_count{{{labels}}} {count}"));
        page.line(format_args!(
            "drydock_elb_{name}_sum{{{labels}}} {}",
            seconds(figures.response_micros.iter().map(Figure::get).sum())
        ));
    }
}

fn seconds(micros: u64) -> String {
    format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000)
}

/// Answers whoever asks, until the process ends.
pub(crate) async fn serve(edge: Arc<Edge>, listener: TcpListener) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let edge = Arc::clone(&edge);
        tokio::spawn(async move {
            let service = service_fn(|request| std::future::ready(Ok::<_, Infallible>(answer(&edge, &request))));
            let mut builder = http1::Builder::new();
            builder.timer(TokioTimer::new()).header_read_timeout(HEAD_MAX);
            // Nobody but the client cares how it ends.
            let _ = builder.serve_connection(TokioIo::new(stream), service).await;
        });
    }
}

fn answer(edge: &Edge, request: &Request<Incoming>) -> Response<Downward> {
    let authority = request.uri().authority().map(Authority::as_str);
    let way = Way::of(authority, |name| request.headers().get(name).map(HeaderValue::as_bytes));
    let (status, text) = match PublicNames::default().check(&way) {
        Err(refusal) => (StatusCode::from_u16(refusal.status()).unwrap_or(StatusCode::FORBIDDEN), refusal.to_string()),
        Ok(()) if request.uri().path() != "/metrics" => (StatusCode::NOT_FOUND, "there is only /metrics\n".to_owned()),
        Ok(()) if *request.method() != Method::GET => (StatusCode::METHOD_NOT_ALLOWED, String::new()),
        Ok(()) => (StatusCode::OK, page(&edge.routes.load())),
    };
    let what = What::Own(Some(Bytes::from(text)).filter(|text| !text.is_empty()));
    let mut answer = Response::new(Downward { what, record: None, busy: None });
    *answer.status_mut() = status;
    if status == StatusCode::OK {
        answer.headers_mut().insert(CONTENT_TYPE, FORMAT);
    }
    answer
}
