//! The protobuf form of the services' messages, compared with `prost-reflect`, which reads the .proto files by itself.

use drydock_codedeploy::proto::codedeploy;
use drydock_services::ALL;
use prost::Message as _;
use protox::prost_reflect::DescriptorPool;

use crate::dice::Dice;

#[test]
fn every_request_and_response_is_written_byte_for_byte_as_it_was_read() {
    let pool = DescriptorPool::decode(&*ALL.descriptors().collect::<Vec<_>>().concat()).unwrap();
    let mut dice = Dice(20_261_227);
    for rpc in ALL.rpcs().flat_map(|rpc| [rpc; 12]) {
        let service = pool.get_service_by_name(rpc.path.split('/').nth(1).unwrap()).unwrap();
        let method = service.methods().find(|method| method.name() == rpc.name).unwrap();
        for (kind, mut message) in [(method.input(), (rpc.request)()), (method.output(), (rpc.response)())] {
            let bytes = dice.message(&kind).encode_to_vec();
            message.as_blank().merge(&bytes).unwrap();
            assert_eq!(message.as_any().encode_to_vec(), bytes, "{}", kind.full_name());
        }
    }
}

/// As prost's derive has it, by which the first release stored them.
#[test]
fn an_entry_is_written_without_what_is_empty() {
    let target_filters = [(String::new(), codedeploy::FilterValueList::default())].into();
    let request = codedeploy::ListDeploymentTargetsInput { target_filters, ..Default::default() };
    assert_eq!(request.encode_to_vec(), [3 << 3 | 2, 0]);
}
