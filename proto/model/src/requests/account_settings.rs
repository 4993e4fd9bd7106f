//! PutAccountSetting, PutAccountSettingDefault, DeleteAccountSetting, ListAccountSettings.

use drydock_proto::ecs::{
    DeleteAccountSettingRequest, ListAccountSettingsRequest, PutAccountSettingDefaultRequest, PutAccountSettingRequest,
    SettingName,
};

use super::well_formed;
use crate::account_settings::{known, spelling};
use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::pagination::Page;

/// Page of ListAccountSettings, where none is asked for and at most.
pub const LIST_MAX: usize = 10;

/// The settings by which ARNs once got their long format, for good.
const LONG_ARNS: [SettingName; 3] =
    [SettingName::ContainerInstanceLongArnFormat, SettingName::ServiceLongArnFormat, SettingName::TaskLongArnFormat];

/// The refusal of a value that a setting doesn't take, be it an account's or a cluster's.
pub(super) fn invalid_value() -> AwsError {
    AwsError::invalid_parameter(Aws, "Invalid setting 'value'")
}

/// PutAccountSetting. Returns the setting's name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn put_account_setting(request: &PutAccountSettingRequest) -> Result<SettingName, AwsError> {
    well_formed(request)?;
    check_value(request.name(), &request.value)
}

/// PutAccountSettingDefault. Returns the setting's name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn put_account_setting_default(request: &PutAccountSettingDefaultRequest) -> Result<SettingName, AwsError> {
    well_formed(request)?;
    check_value(request.name(), &request.value)
}

/// DeleteAccountSetting. Returns the setting's name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn delete_account_setting(request: &DeleteAccountSettingRequest) -> Result<SettingName, AwsError> {
    well_formed(request)?;
    check_name(request.name())
}

/// ListAccountSettings.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_account_settings(request: &ListAccountSettingsRequest) -> Result<Page, AwsError> {
    well_formed(request)?;
    if request.value.is_some() && request.name.is_none() {
        return Err(AwsError::invalid_parameter(Aws, "Setting 'name' must be provided when 'value' is present"));
    }
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    let list = serde_json::to_string(&filters).map_err(|error| AwsError::invalid_parameter(Gap, error.to_string()))?;
    Page::new(format!("ListAccountSettings {list}"), asked.0.as_deref(), asked.1, LIST_MAX, LIST_MAX)
}

fn check_name(name: SettingName) -> Result<SettingName, AwsError> {
    if name == SettingName::Unspecified {
        return Err(AwsError::invalid_parameter(Aws, "name cannot be empty."));
    }
    if crate::account_settings::is_aws_managed(name) {
        let text = format!("{} is managed by AWS and can only be read.", spelling(name));
        return Err(AwsError::invalid_parameter(Aws, text));
    }
    Ok(name)
}

fn check_value(name: SettingName, value: &Option<String>) -> Result<SettingName, AwsError> {
    check_name(name)?;
    let value = value.as_deref().unwrap_or_default();
    let values = known(name).map(|known| known.values).unwrap_or_default();
    if !values.contains(&value) {
        return Err(invalid_value());
    }
    if LONG_ARNS.contains(&name) && value == "disabled" {
        return Err(AwsError::invalid_parameter(Aws, "You can no longer disable Long Arn settings"));
    }
    Ok(name)
}
