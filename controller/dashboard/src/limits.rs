//! How much a page shows at most, so that its size doesn't grow with the cluster. What is left out is counted on the page.

/// Bytes of a value in an address or a form. More is refused.
pub const VALUE_BYTES_MAX: usize = 1_024;
/// Services in the table of *Now*: first those that aren't well.
pub const SERVICES_MAX: usize = 50;
/// Maps on the first page, unhealthy ones first.
pub const APPLICATIONS_MAX: usize = 8;
/// Services and resources on one map, unhealthy ones first.
pub const TILES_MAX: usize = 24;
/// Resources on the page of their category, and failing resources on the first page.
pub const RESOURCES_MAX: usize = 20;
/// Services and resources that a resource lists as connected.
pub const NEIGHBOURS_MAX: usize = 12;
/// Points of a chart. In a longer range, each point covers several minutes.
pub const CHART_POINTS_MAX: u64 = 60;
/// Marks on a chart, the newest.
pub const MARKS_MAX: usize = 40;
/// Services that are asked why they aren't steady, for one page: first those with failures, then those that lack tasks.
pub const EXPLAINED_MAX: usize = 12;
/// Services and families whose last failure *Now* shows.
pub const FAILURES_MAX: usize = 6;
/// Failures on a page, and as many other findings. The rest are counted.
pub const FINDINGS_MAX: usize = 20;
/// Failures that get a whole card. Each further failure gets one line, which unfolds.
pub const FINDINGS_UNFOLDED_MAX: usize = 1;
/// Squares of a service. With more tasks, each stands for several.
pub const SQUARES_MAX: u32 = 100;
/// Tasks in the table of a service: so many that run, and as many that have stopped.
pub const TASKS_MAX: usize = 12;
/// Events on the page of a service.
pub const SERVICE_EVENTS_MAX: usize = 15;
/// Rules of load balancers that are shown for a service or a load balancer.
pub const ROUTES_MAX: usize = 12;
/// Deployments of a service, the newest first.
pub const DEPLOYMENTS_MAX: usize = 10;
/// Deployments that are visible without a click.
pub const DEPLOYMENTS_UNFOLDED_MAX: usize = 3;
/// Differences of a deployment that are visible without a click.
pub const DIFFERENCES_UNFOLDED_MAX: usize = 3;
/// Differences between two revisions.
pub const DIFFERENCES_MAX: usize = 20;
/// Characters of a value in a difference, of a reason in a table, or of a log line beside a failure.
pub const EXCERPT_CHARS_MAX: usize = 300;
/// Tasks whose logs are read for one page, the newest first. The filters lead to the others.
pub const LOG_TASKS_MAX: usize = 24;
/// Tasks whose logs a search across services reads. The page says if there are more.
pub const SEARCH_TASKS_MAX: usize = 48;
/// Log groups of functions that a search reads. The page says if there are more.
pub const SEARCH_GROUPS_MAX: usize = 24;
/// Hours of a function's log that are searched.
pub const SEARCH_GROUP_HOURS: i64 = 24;
/// Lines of a log that are shown, the newest.
pub const LOG_LINES_MAX: u32 = 200;
/// The newest lines of each task in which a text is looked for.
pub const LOG_LINES_SEARCHED_MAX: u32 = 5_000;
/// Characters of a log line.
pub const LOG_LINE_CHARS_MAX: usize = 1_000;
/// Services on the line of time: those of which something was heard last.
pub const LANES_MAX: usize = 20;
/// Deployments of one service there, the newest.
pub const BARS_MAX: usize = 10;
/// Events below it, the newest.
pub const EVENTS_MAX: usize = 80;
/// Minutes that a timeline or a chart goes back. More is refused.
pub const MINUTES_MAX: u64 = 43_200;
/// Zones of the fleet, by name.
pub const ZONES_MAX: usize = 12;
/// Machines that are shown one by one, shared among the zones: first those that aren't well, then the fullest.
pub const MACHINES_MAX: usize = 48;
/// Tasks without a machine that are asked why, beside those of services.
pub const UNPLACED_MAX: usize = 5;
/// Clusters whose command a page shows, and services or tasks whose explanation; the others have theirs on their own pages.
pub const COMMANDS_MAX: usize = 3;

/// Traces in the list; older ones are found by the filter.
pub const TRACES_MAX: usize = 50;

/// Spans in a waterfall; the others are counted.
pub const SPANS_MAX: usize = 500;

/// The last lines of a failed build that the overview shows.
pub const BUILD_TAIL_LINES: usize = 8;

/// A running build whose command hasn't reported for so many milliseconds counts as interrupted.
pub const BUILD_SILENCE_MS: u64 = 15_000;
/// Messages in the list of mail. The filter finds older ones.
pub const MAIL_MAX: usize = 100;
