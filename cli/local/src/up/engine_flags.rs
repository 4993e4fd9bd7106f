//! The flags of `drydock up` for databases, caches and functions.

use std::collections::BTreeMap;

/// Whether engines run, and from which images.
#[derive(Debug, Default, Clone, clap::Args)]
pub struct EngineFlags {
    /// Whether new databases and caches run. If an image can't be pulled, `auto` only records the resource, and `run` lets it fail
    /// [default: auto, or the previous value].
    #[arg(long, value_name = "MODE", value_parser = ["auto", "run", "record"])]
    pub engines: Option<String>,
    /// An image for new databases, caches or a Lambda runtime instead of the official image, such as postgres=postgis/postgis:16-3.5 or
    /// python3.13=my-python; repeat for more.
    #[arg(long, value_name = "ENGINE=IMAGE", value_parser = engine_image)]
    engine_image: Vec<(String, String)>,
}

impl EngineFlags {
    /// The images by engine.
    pub fn images(&self) -> BTreeMap<String, String> {
        self.engine_image.iter().cloned().collect()
    }
}

fn engine_image(text: &str) -> Result<(String, String), String> {
    let (engine, image) = text.split_once('=').ok_or("give an engine and its image, as postgres=postgres:16-alpine")?;
    drydock_controller::config::check_image(engine, image).map(|()| (engine.to_owned(), image.to_owned()))
}
