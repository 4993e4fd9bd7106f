//! Collects the values that the user has given a stack, and has the others invented.

use std::collections::BTreeMap;

use crate::templates::source::read;
use drydock_client::failure::Failure;
use drydock_stand_ins::plain_value;
use drydock_terraform::{Configuration, Unset, WORKSPACE};
use serde_json::Value;

use super::Workspace;
use crate::files;
use crate::terraform::sensitive;
use crate::terraform::survey::unreadable;

type Values = BTreeMap<String, Value>;

impl Workspace<'_> {
    /// The root's variables and the workspace, by their sources. The later ones win, as in Terraform.
    pub(super) fn given_values(&self) -> Result<Values, Failure> {
        let environment = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.to_str()?.strip_prefix("TF_VAR_")?.to_owned(), Value::from(value.to_string_lossy())))
        });
        let mut variables: Values = environment.collect();
        for file in self.survey.variable_files(self.stack)? {
            let values = drydock_terraform::read_variables(&files::name(&file), &read(&file)?);
            variables.extend(values.map_err(unreadable(&file.with_file_name("")))?);
        }
        variables.extend(self.chosen_variables());
        let mut values: Values = variables.into_iter().map(|(name, value)| (format!("var.{name}"), value)).collect();
        let workspace =
            self.stack.workspace.clone().map(Value::from).or_else(|| self.site.account.values.get(WORKSPACE).cloned());
        values.extend(workspace.map(|name| (WORKSPACE.to_owned(), name)));
        Ok(values)
    }

    /// The variables of drydock.yaml. Its `values` are for all roots, so a root's own `variables` win.
    fn chosen_variables(&self) -> Values {
        let values = self.site.account.values.iter();
        let values =
            values.filter_map(|(source, value)| Some((source.strip_prefix("var.")?.to_owned(), value.clone())));
        values.chain(self.stack.variables.clone()).collect()
    }

    /// The contents of the last file of variables.
    pub(super) fn variables(&self, configuration: &Configuration) -> Values {
        let mut variables = self.chosen_variables();
        // Terraform warns of an undeclared variable, which helps only if it was meant for this root.
        variables.retain(|name, _| configuration.declares(name) || self.stack.variables.contains_key(name));
        variables.extend(configuration.assumed_variables().map(|(name, value)| (name.to_owned(), value.clone())));
        variables
    }

    /// Sets the variables that have no value, and returns the attributes of the replaced blocks by their sources.
    pub(super) async fn invent(&self, configuration: &mut Configuration) -> Result<Values, Failure> {
        sensitive::learn_declared(configuration, self.site)?;
        let surroundings = self.site.surroundings().await?;
        let endpoint = &self.runner.endpoint;
        while let unset @ [_, ..] = &configuration.unset()[..] {
            let region = configuration.region().unwrap_or(&endpoint.region);
            let mut values = Values::new();
            for Unset { source, need } in unset {
                values.insert(source.clone(), Box::pin(surroundings.value(region, source, need)).await?);
            }
            configuration.assume(values);
        }
        let region = configuration.region().unwrap_or(&endpoint.region);
        let roots = self.site.roots.borrow().clone();
        let mut values = Values::new();
        for mut substitute in configuration.substitutes() {
            let roots = roots.iter().map(|root| (&*root.folder, &root.outputs));
            let known = substitute.take_known_outputs(roots, &self.site.account.values);
            let mut value = if substitute.is_used {
                Box::pin(surroundings.value(region, &substitute.source, &substitute.need)).await?
            } else {
                plain_value(region, &endpoint.account, &substitute.source, &substitute.need)
            };
            if let (Some(known), Some(Value::Object(outputs))) = (known, value.get_mut("outputs")) {
                outputs.extend(known);
            }
            values.insert(substitute.source, value);
        }
        Ok(values)
    }
}
