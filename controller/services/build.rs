//! The build script that all services share: it generates the types of the packages in the crate's folder `proto/drydock`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    drydock_proto_build::compile("proto")
}
