//! Gives the cluster's keys to a member that was started without them. An open cluster has no TLS, so the keys are encrypted to a key pair
//! of that member's, by ECDH on P-256. That keeps them from whoever listens, but not from whoever can change the traffic.

use drydock_consensus::RaftId;
use drydock_peers::hex;
use drydock_peers::link::client;
use drydock_proto::raft::{FetchKeysRequest, FetchKeysResponse, GetPublicKeyRequest, GetPublicKeyResponse};
use sha2::{Digest as _, Sha256};
use tokio::time::timeout;
use tonic::Status;

use crate::core::Core;
use crate::limits::PEER_HELLO_MAX;

const CURVE: &str = "ECC_NIST_P256";
const CONTEXT: &[u8] = b"drydock keys for secrets";

fn encrypt(keys: &str, receiver: &[u8]) -> drydock_crypto::Result<FetchKeysResponse> {
    let own = drydock_crypto::generate(CURVE)?;
    let secret = Sha256::digest(drydock_crypto::agree(CURVE, &own, receiver)?);
    Ok(FetchKeysResponse {
        public_key: drydock_crypto::public_key(CURVE, &own)?.into(),
        encrypted_keys: drydock_crypto::encrypt(&secret, CONTEXT, keys.as_bytes())?.into(),
    })
}

fn decrypt(response: &FetchKeysResponse, own: &[u8]) -> drydock_crypto::Result<String> {
    let secret = Sha256::digest(drydock_crypto::agree(CURVE, own, &response.public_key)?);
    let keys = drydock_crypto::decrypt(&secret, CONTEXT, &response.encrypted_keys)?;
    String::from_utf8(keys).map_err(|_| drydock_crypto::Error::Invalid)
}

fn internal(error: impl std::fmt::Display) -> Status {
    Status::internal(error.to_string())
}

fn unreached(peer: RaftId) -> Status {
    Status::unavailable(format!("controller {peer} isn't a member that can be reached"))
}

impl Core {
    fn receiving_key(&self) -> Result<&[u8], Status> {
        if let Some(key) = self.keys.receiving_key.get() {
            return Ok(key);
        }
        let key = drydock_crypto::generate(CURVE).map_err(internal)?;
        Ok(self.keys.receiving_key.get_or_init(|| key))
    }

    pub(crate) fn public_key(&self) -> Result<GetPublicKeyResponse, Status> {
        let public_key = drydock_crypto::public_key(CURVE, self.receiving_key()?).map_err(internal)?;
        Ok(GetPublicKeyResponse { id: self.me, public_key: public_key.into() })
    }

    /// Takes a peer's keys, if it has some for this controller.
    ///
    /// # Errors
    /// `Unavailable` is worth another try.
    pub(crate) async fn fetch_keys(&self, peer: RaftId) -> Result<(), Status> {
        let request = FetchKeysRequest { fingerprint: hex(self.fingerprint), from: self.me, ids: self.vault.ids() };
        let mut client = client(self.links.channel(peer).ok_or_else(|| unreached(peer))?);
        let response = timeout(PEER_HELLO_MAX * 2, client.fetch_keys(request)).await.map_err(|_| unreached(peer))?;
        let response = response?.into_inner();
        if response.encrypted_keys.is_empty() {
            return Ok(());
        }
        self.add_keys(&decrypt(&response, self.receiving_key()?).map_err(internal)?).map_err(internal)
    }

    /// Serves a member without a key, or one that has only keys which the cluster doesn't use: it has founded a cluster that came to nothing.
    pub(crate) async fn hand_over_keys(&self, request: &FetchKeysRequest) -> Result<FetchKeysResponse, Status> {
        let (own, member) = (self.vault.ids(), request.from);
        let is_stranger = self.vault.is_shared() && request.ids.iter().all(|id| !own.contains(id));
        if own.is_empty() || !(request.ids.is_empty() || is_stranger) {
            return Ok(FetchKeysResponse::default());
        }
        let channel = self.links.channel(member).filter(|_| self.directory.now().by_id.contains_key(&member));
        let mut client = client(channel.ok_or_else(|| unreached(member))?);
        let told = timeout(PEER_HELLO_MAX, client.get_public_key(GetPublicKeyRequest {})).await;
        let told = told.ok().and_then(Result::ok).map(tonic::Response::into_inner);
        let told = told.filter(|told| told.id == member).ok_or_else(|| unreached(member))?;
        tracing::info!(member, "a controller gets the cluster's key for secrets");
        encrypt(&self.vault.export(), &told.public_key).map_err(internal)
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::{CURVE, decrypt, encrypt};

    #[test]
    fn only_the_receiver_can_read_the_keys() -> drydock_crypto::Result<()> {
        let (receiver, listener) = (drydock_crypto::generate(CURVE)?, drydock_crypto::generate(CURVE)?);
        let response = encrypt("AQEBAQEB", &drydock_crypto::public_key(CURVE, &receiver)?)?;
        assert!(!response.encode_to_vec().windows(8).any(|part| part == b"AQEBAQEB"));
        assert_eq!(decrypt(&response, &receiver)?, "AQEBAQEB");
        assert!(decrypt(&response, &listener).is_err());
        Ok(())
    }
}
