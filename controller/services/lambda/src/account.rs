//! An account's limits, and how much of them its functions use.

use drydock_kit::{AwsError, Query, Scope, State};
use drydock_model::zip::UNPACKED_BYTES_MAX;

use crate::proto::lambda::{AccountLimit, AccountUsage, GetAccountSettingsRequest, GetAccountSettingsResponse};
use crate::proto::state::{LambdaFunction, LambdaLayerVersion, LambdaVersion};

/// AWS's default quotas.
const CONCURRENCY_MAX: i32 = 1_000;
const ALL_CODE_BYTES_MAX: i64 = 75 << 30;
const ZIP_BYTES_MAX: i64 = 50 << 20;
/// The concurrency that can be neither reserved nor provisioned.
pub(crate) const UNRESERVED_MIN: i32 = 100;

pub(crate) fn unreserved_concurrency(state: &State, scope: &Scope) -> i32 {
    let functions: Vec<LambdaFunction> = state.documents(scope, "");
    functions
        .iter()
        .map(LambdaFunction::reserved_concurrency)
        .fold(CONCURRENCY_MAX, i32::saturating_sub_unsigned)
        .max(0)
}

pub(crate) fn get_account_settings(
    query: &Query<'_>,
    _: &GetAccountSettingsRequest,
) -> Result<GetAccountSettingsResponse, AwsError> {
    let of_functions =
        query.state.documents::<LambdaVersion>(query.scope, "").into_iter().filter_map(|version| version.code);
    let of_layers =
        query.state.documents::<LambdaLayerVersion>(query.scope, "").into_iter().filter_map(|layer| layer.code);
    let code_bytes: u64 = of_functions.chain(of_layers).map(|code| code.size).sum();
    let limit = AccountLimit {
        total_code_size: Some(ALL_CODE_BYTES_MAX),
        code_size_unzipped: UNPACKED_BYTES_MAX.try_into().ok(),
        code_size_zipped: Some(ZIP_BYTES_MAX),
        concurrent_executions: Some(CONCURRENCY_MAX),
        unreserved_concurrent_executions: Some(unreserved_concurrency(query.state, query.scope)),
    };
    let usage = AccountUsage {
        total_code_size: code_bytes.try_into().ok(),
        function_count: query.state.count_documents::<LambdaFunction>(query.scope, "").try_into().ok(),
    };
    Ok(GetAccountSettingsResponse { account_limit: Some(limit), account_usage: Some(usage) })
}
