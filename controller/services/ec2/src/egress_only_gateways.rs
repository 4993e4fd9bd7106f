//! Egress-only internet gateways: ways out for IPv6, which no task has. They are kept and given back.

use drydock_kit::{Apply, AwsError, Document, Query, Scope, State};

use crate::filters::{Field, text, texts};
use crate::lists::{ask, find, listed, one};
use crate::proto::ec2::{
    AttachmentStatus, CreateEgressOnlyInternetGatewayRequest, CreateEgressOnlyInternetGatewayResult,
    DeleteEgressOnlyInternetGatewayRequest, DeleteEgressOnlyInternetGatewayResult,
    DescribeEgressOnlyInternetGatewaysRequest, DescribeEgressOnlyInternetGatewaysResult, EgressOnlyInternetGateway,
    InternetGatewayAttachment, ResourceType,
};
use crate::tags::{forget, keep_tags, new_tags, tags_of};
use crate::tokens::{made_before, note_made};
use crate::vpcs::vpc;
use crate::{check_room, in_earnest, new_id};

/// Egress-only gateways of a region: as many as VPCs.
const GATEWAYS_MAX: usize = 100;

/// Under its id.
impl Document for EgressOnlyInternetGateway {
    const KIND: &'static str = "ec2:egress-only-internet-gateway";
}

listed!(
    EgressOnlyInternetGateway,
    egress_only_internet_gateway_id,
    tags,
    ("InvalidGatewayID.NotFound", "egressOnlyInternetGateway ID"),
    FIELDS
);

const FIELDS: &[Field<EgressOnlyInternetGateway>] = &[
    (&["attachment.vpc-id"], |gateway| texts(&gateway.attachments, InternetGatewayAttachment::vpc_id)),
    (&["egress-only-internet-gateway-id"], |gateway| text(gateway.egress_only_internet_gateway_id.as_ref())),
];

/// All of a region.
pub(super) fn egress_only_gateways(state: &State, scope: &Scope) -> Vec<EgressOnlyInternetGateway> {
    state.documents(scope, "")
}

pub(super) fn create_egress_only_internet_gateway(
    apply: &mut Apply<'_>,
    request: &CreateEgressOnlyInternetGatewayRequest,
) -> Result<CreateEgressOnlyInternetGatewayResult, AwsError> {
    in_earnest(request.dry_run())?;
    let scope = apply.scope;
    let client_token = request.client_token.clone();
    if let Some(id) = made_before(apply, request.client_token(), request)? {
        let tags = tags_of(apply.state, scope, &id);
        let known = apply.state.document(scope, &id).map(|known| EgressOnlyInternetGateway { tags, ..known });
        return Ok(CreateEgressOnlyInternetGatewayResult { client_token, egress_only_internet_gateway: known });
    }
    let vpc = vpc(apply.state, scope, request.vpc_id())?;
    let tags = new_tags(&request.tag_specifications, ResourceType::EgressOnlyInternetGateway)?;
    let count = egress_only_gateways(apply.state, scope).len();
    check_room(count, GATEWAYS_MAX, "EgressOnlyInternetGatewayLimitExceeded", "egress-only internet gateways")?;
    let id = new_id(apply, "eigw");
    let made = EgressOnlyInternetGateway {
        attachments: vec![InternetGatewayAttachment {
            state: Some(AttachmentStatus::Attached.into()),
            vpc_id: vpc.vpc_id,
        }],
        egress_only_internet_gateway_id: Some(id.clone()),
        tags: Vec::new(),
    };
    apply.put_document(scope, &id, &made);
    keep_tags(apply, &id, &tags);
    note_made(apply, request.client_token(), request, &id);
    let made = Some(EgressOnlyInternetGateway { tags, ..made });
    Ok(CreateEgressOnlyInternetGatewayResult { client_token, egress_only_internet_gateway: made })
}

pub(super) fn describe_egress_only_internet_gateways(
    query: &Query<'_>,
    request: &DescribeEgressOnlyInternetGatewaysRequest,
) -> Result<DescribeEgressOnlyInternetGatewaysResult, AwsError> {
    let all = egress_only_gateways(query.state, query.scope);
    let ask = ask!(request, egress_only_internet_gateway_ids, "EgressOnlyInternetGatewayIds");
    let (egress_only_internet_gateways, next_token) = find(query, all, ask)?;
    Ok(DescribeEgressOnlyInternetGatewaysResult { egress_only_internet_gateways, next_token })
}

pub(super) fn delete_egress_only_internet_gateway(
    apply: &mut Apply<'_>,
    request: &DeleteEgressOnlyInternetGatewayRequest,
) -> Result<DeleteEgressOnlyInternetGatewayResult, AwsError> {
    in_earnest(request.dry_run())?;
    let (scope, id) = (apply.scope, request.egress_only_internet_gateway_id());
    one(egress_only_gateways(apply.state, scope), id, "EgressOnlyInternetGatewayId")?;
    apply.remove_document::<EgressOnlyInternetGateway>(scope, id);
    forget(apply, id);
    Ok(DeleteEgressOnlyInternetGatewayResult { return_code: Some(true) })
}
