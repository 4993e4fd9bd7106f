//! Generates the types of the packages in `drydock`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    drydock_proto_build::compile(".")
}
