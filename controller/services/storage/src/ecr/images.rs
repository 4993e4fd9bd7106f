//! The images of ECR's repositories: manifests with their tags, and which layers a repository has. The bytes of layers are with the
//! controllers.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::pages::{self, Token};
use drydock_kit::table::rows::{items, set, text, typed};
use drydock_kit::table::template::{at, seconds, texts};
use drydock_kit::table::{Answered, Change, Decided, Does, Members, Operation, Records, Row, changes};
use drydock_kit::{AwsError, Millis, Next, Timer, refused, table};
use drydock_policy::wildcard::matches_stars;
use drydock_state::command::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::lifecycle::{INVALID, Policy};
use super::manifest::Manifest;
use super::uploads::Upload;
use super::{EXCLUSIONS, LIFECYCLE, POLICY_TEXT, REPOSITORY, has_exclusions, invalid_parameter, invalid_policy};
use crate::blobs::{Blob, EXPIRE};

/// Images of a repository.
const IMAGES_MAX: usize = 1_000;
/// Layers of a repository.
const LAYERS_MAX: usize = 50_000;
/// Tags of an image: AWS's quota.
const TAGS_MAX: usize = 1_000;
/// Characters of a tag, as OCI has them.
const TAG_CHARS_MAX: usize = 128;
/// Images that one request names, and of a page where nothing is said.
const BATCH_MAX: usize = 100;
/// Addresses of the registry that are known. One more: the oldest is forgotten.
const ADDRESSES_MAX: usize = 256;
/// For so long a push may take: layers and manifests that nothing names yet stay.
pub(super) const PUSH_MS: Millis = 3_600_000;

/// Under its repository and its digest.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Image {
    pub(super) manifest: Manifest,
    pub(super) tags: BTreeSet<String>,
    pub(super) pushed: Millis,
    /// Higher for one that came later, also within a millisecond.
    pub(super) number: u64,
    /// What never had a tag may be a part of an index that is still to come.
    pub(super) had_tag: bool,
}

impl Row for Image {
    const PREFIX: &'static str = "ecr/image/";
}

/// The same. An image's configuration is a layer here, too.
#[derive(Serialize, Deserialize)]
pub(crate) struct Layer {
    pub(crate) blob: Blob,
    /// When it was pushed, or an image went that had it.
    used: Millis,
}

impl Row for Layer {
    const PREFIX: &'static str = "ecr/layer/";
}

/// A host and port by which clients know the registry.
#[derive(Serialize, Deserialize)]
pub(crate) struct Address {
    since: Millis,
}

impl Row for Address {
    const PREFIX: &'static str = "ecr/address/";
}

impl Address {
    /// People write either for the same port.
    pub(crate) fn name(address: &str) -> String {
        let address = address.to_ascii_lowercase();
        address.strip_prefix("localhost:").map_or_else(|| address.clone(), |port| format!("127.0.0.1:{port}"))
    }
}

/// A repository with its images, as a request finds them.
struct Repository<'a> {
    records: Records<'a>,
    name: String,
    members: Members,
    images: Vec<Image>,
}

/// The members of a repository.
pub(crate) fn repository(records: &Records<'_>, name: &str) -> Result<Members, AwsError> {
    let named = set(json!({ "repositoryName": name }));
    Ok(records.named(records.kind(REPOSITORY), &named)?.1.members)
}

/// What the names of a repository's rows begin with.
pub(super) fn within(repository: &str) -> String {
    format!("{repository}\0")
}

impl<'a> Repository<'a> {
    fn of(records: &Records<'a>, given: &Members) -> Result<Self, AwsError> {
        let name = text(given, "repositoryName").to_owned();
        let members = repository(records, &name)?;
        let images = Image::under(records, &within(&name)).map(|(_, image)| image).collect();
        Ok(Self { records: *records, name, members, images })
    }

    fn row(&self, digest: &str) -> String {
        within(&self.name) + digest
    }

    fn keep(&self, image: &Image) -> Change {
        image.put(&self.row(&image.manifest.digest))
    }

    fn reworded<T>(&self, earlier: T, current: T) -> T {
        drydock_kit::reworded(self.records.state.schema(), earlier, current)
    }

    fn place(&self) -> String {
        format!("the repository with name '{}' in the registry with id '{}'", self.name, self.records.scope.account)
    }

    /// The place of the image that an id names, by its tag, its digest or both.
    fn find(&self, id: &Value) -> Option<usize> {
        let (tag, digest) = (id["imageTag"].as_str(), id["imageDigest"].as_str());
        tag.or(digest)?;
        self.images.iter().position(|image| {
            tag.is_none_or(|tag| image.tags.contains(tag))
                && digest.is_none_or(|digest| image.manifest.digest == digest)
        })
    }

    /// Why an id names no image, as an item of `failures`.
    fn not_found(&self, id: &Value) -> Value {
        match (id["imageTag"].as_str(), id["imageDigest"].as_str()) {
            (None, None) => {
                failure(id, "MissingDigestAndTag", "Invalid request parameters: both tag and digest cannot be null")
            }
            (Some(tag), Some(_)) if self.images.iter().any(|image| image.tags.contains(tag)) => {
                failure(id, "ImageTagDoesNotMatchDigest", "The specified image tag does not match the specified digest")
            }
            _ => failure(id, "ImageNotFound", "Requested image not found"),
        }
    }

    fn ids<'b>(&self, given: &'b Members) -> Result<&'b [Value], AwsError> {
        let ids = items(given, "imageIds");
        if ids.len() <= BATCH_MAX {
            return Ok(ids);
        }
        Err(self.reworded(
            self.records.invalid(Aws, format!("imageIds can name at most {BATCH_MAX} images.")),
            invalid_parameter("imageIds", &format!("Member must have length less than or equal to {BATCH_MAX}")),
        ))
    }

    fn is_immutable(&self, tag: &str) -> bool {
        let mutability = text(&self.members, "imageTagMutability");
        let mut filters = items(&self.members, EXCLUSIONS).iter();
        let is_excluded = has_exclusions(mutability)
            && filters.any(|one| matches_stars(one["filter"].as_str().unwrap_or_default(), tag));
        mutability.starts_with("IMMUTABLE") != is_excluded
    }

    /// The bytes that an image is made of, all of which must be here.
    fn check_parts(&self, manifest: &Manifest) -> Result<(), AwsError> {
        let has =
            |blob: &&Blob| Layer::get(&self.records, &self.row(&blob.digest)).is_some_and(|one| one.blob == **blob);
        let missing: Vec<&Blob> = manifest.blobs.iter().filter(|blob| !has(blob)).collect();
        if let Some(Blob { digest, size }) = missing.first() {
            let digests: Vec<&str> = missing.iter().map(|blob| blob.digest.as_str()).collect();
            let text = self.reworded(
                format!("The layer {digest} of {size} bytes does not exist in {}", self.place()),
                format!(
                    "Layers with digests '[{}]' required for pushing image into repository with name '{}' in the registry with id \
                     '{}' do not exist",
                    digests.join(", "),
                    self.name,
                    self.records.scope.account
                ),
            );
            return Err(refused(Origin::missing(&digest), "LayersNotFoundException", text));
        }
        let is_here = |digest: &&String| self.images.iter().any(|image| image.manifest.digest == **digest);
        manifest.children.iter().find(|digest| !is_here(digest)).map_or(Ok(()), |digest| {
            let text = format!("The image {digest} does not exist in {}", self.place());
            Err(refused(Origin::missing(&digest), "ReferencedImagesNotFoundException", text))
        })
    }

    fn wrong_digest(&self, manifest: &Manifest, given: &str) -> AwsError {
        let (name, account) = (&self.name, &self.records.scope.account);
        let text = self.reworded(
            format!("The digest of the manifest is {}, and not the one that was given.", manifest.digest),
            format!(
                "The image with digest '{given}' in repository '{name}' and registry ID '{account}' does not match the image digest \
                 that Amazon ECR has calculated."
            ),
        );
        refused(Aws, "ImageDigestDoesNotMatchException", text)
    }

    fn already_there(&self, manifest: &Manifest, tag: Option<&str>) -> AwsError {
        let (digest, name, account) = (&manifest.digest, &self.name, &self.records.scope.account);
        let untagged = format!("Image with digest '{digest}' already exists in {}", self.place());
        let text = match tag {
            None => untagged,
            Some(tag) => self.reworded(
                untagged,
                format!(
                    "Image with digest '{digest}' and tag '{tag}' already exists in the repository with name '{name}' in registry \
                     with id '{account}'"
                ),
            ),
        };
        refused(Aws, "ImageAlreadyExistsException", text)
    }

    /// Removes an image. Its layers stay for a while: a push that is under way may have been told that they are here.
    fn remove(&mut self, at: usize, changes: &mut Vec<Change>) {
        let Manifest { digest, blobs, .. } = self.images.remove(at).manifest;
        changes.push(Image::remove(&self.row(&digest)));
        for blob in blobs {
            let name = self.row(&blob.digest);
            changes.push(Layer { blob, used: self.records.now }.put(&name));
        }
    }

    fn policy(&self) -> Option<Policy> {
        let (_, found) = self.records.named(self.records.kind(LIFECYCLE), &self.members).ok()?;
        Policy::read(text(&found.members, "lifecyclePolicyText")).ok()
    }

    fn obey(&mut self, policy: Option<&Policy>, changes: &mut Vec<Change>) {
        let Some(policy) = policy else { return };
        // A signature or another attachment stays for as long as its subject.
        let is_attached = |image: &Image| {
            let subject = image.manifest.attachment().filter(|_| self.records.state.schema() >= SCHEMA_STRICTER);
            subject.is_some_and(|(subject, _)| self.images.iter().any(|other| other.manifest.digest == subject))
        };
        for digest in policy.expired(&self.images, is_attached, self.records.now) {
            if let Some(at) = self.find(&json!({ "imageDigest": digest })) {
                self.remove(at, changes);
            }
        }
    }

    /// Abandoned uploads and layers that no image has had for a while go, and then the images that the policy has no use for.
    fn expire(mut self) -> Vec<Change> {
        let blobs = self.images.iter().flat_map(|image| &image.manifest.blobs);
        let wanted: BTreeSet<&str> = blobs.map(|blob| blob.digest.as_str()).collect();
        let is_over = |layer: &Layer| layer.used.saturating_add(PUSH_MS) <= self.records.now;
        let mut changes: Vec<Change> = Layer::under(&self.records, &within(&self.name))
            .filter(|(digest, layer)| is_over(layer) && !wanted.contains(digest.as_str()))
            .map(|(digest, _)| Layer::remove(&self.row(&digest)))
            .collect();
        changes.extend(Upload::abandoned(&self.records, &self.name));
        self.obey(self.policy().as_ref(), &mut changes);
        changes
    }

    fn shown(&self, image: &Image, tag: Option<&str>) -> Value {
        json!({
            "registryId": self.records.scope.account, "repositoryName": self.name, "imageId": id(image, tag),
            "imageManifest": image.manifest.text, "imageManifestMediaType": image.manifest.media_type,
        })
    }

    /// The images that a request's filter lets through.
    fn filtered(&self, given: &Members) -> impl Iterator<Item = &Image> {
        let filter = |name: &str| given.get("filter").and_then(|filter| filter.get(name)?.as_str());
        let (tagged, is_active) = (filter("tagStatus"), matches!(filter("imageStatus"), None | Some("ACTIVE" | "ANY")));
        let unwanted = |image: &Image| Some(if image.tags.is_empty() { "TAGGED" } else { "UNTAGGED" });
        self.images.iter().filter(move |image| is_active && tagged != unwanted(image))
    }
}

fn id(image: &Image, tag: Option<&str>) -> Value {
    set(json!({ "imageDigest": image.manifest.digest, "imageTag": tag })).into()
}

fn failure(id: &Value, code: &str, reason: &str) -> Value {
    json!({ "imageId": id, "failureCode": code, "failureReason": reason })
}

fn is_digest(text: &str) -> bool {
    let digits = text.strip_prefix("sha256:");
    digits.is_some_and(|digits| digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// A page of items that are in the order of their keys, under a member. A key is a digest, which a colon and a tag may follow.
fn page(records: &Records<'_>, given: &Members, member: &str, all: impl Iterator<Item = (String, Value)>) -> Answered {
    let token = text(given, "nextToken");
    let is_key = is_digest(token) || token.rsplit_once(':').is_some_and(|(digest, _)| is_digest(digest));
    if !token.is_empty() && !is_key {
        return Err(
            records.invalid(Aws, "Invalid parameter at 'nextToken' failed to satisfy constraint: 'Invalid token'")
        );
    }
    let size = typed::<usize>(given, "maxResults").unwrap_or(BATCH_MAX).clamp(1, IMAGES_MAX);
    let (found, next) = pages::page(all, Token::Plain, Some(token), size, |(key, _)| key.clone())?;
    let found: Vec<Value> = found.into_iter().map(|(_, item)| item).collect();
    Ok(set(json!({ member: found, "nextToken": next })))
}

fn is_tag(tag: &str) -> bool {
    let is_fine = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
    (1..=TAG_CHARS_MAX).contains(&tag.len()) && tag.bytes().all(is_fine) && !tag.starts_with(['.', '-'])
}

pub(super) fn put(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut repository = Repository::of(records, given)?;
    let manifest = Manifest::read(text(given, "imageManifest"), text(given, "imageManifestMediaType"));
    let manifest =
        manifest.map_err(|why| records.invalid(Aws, format!("Invalid parameter at 'ImageManifest': {why}")))?;
    let tag = given.get("imageTag").and_then(Value::as_str);
    if given.get("imageDigest").is_some_and(|digest| *digest != *manifest.digest) {
        return Err(repository.wrong_digest(&manifest, text(given, "imageDigest")));
    }
    if !tag.is_none_or(is_tag) {
        return Err(
            records.invalid(Aws, "Invalid parameter at 'imageTag': it must be like [a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}")
        );
    }
    let known = repository.find(&json!({ "imageDigest": manifest.digest }));
    let holder = repository.find(&json!({ "imageTag": tag }));
    if known.is_some() && (tag.is_none() || holder == known) {
        return Err(repository.already_there(&manifest, tag));
    }
    if let Some(tag) = tag.filter(|tag| holder.is_some() && repository.is_immutable(tag)) {
        let text = format!(
            "The image tag '{tag}' already exists in the '{}' repository and cannot be overwritten because the tag is \
             immutable.",
            repository.name
        );
        return Err(refused(Aws, "ImageTagAlreadyExistsException", text));
    }
    repository.check_parts(&manifest)?;
    let number = repository.images.iter().map(|image| image.number + 1).max().unwrap_or_default();
    let mut image = match known {
        Some(at) => repository.images.remove(at),
        None => Image { manifest, tags: BTreeSet::new(), pushed: records.now, number, had_tag: false },
    };
    if repository.images.len() >= IMAGES_MAX || image.tags.len() >= TAGS_MAX {
        let text = format!("A repository can have at most {IMAGES_MAX} images here, each with {TAGS_MAX} tags.");
        return Err(refused(Gap, "LimitExceededException", text));
    }
    let mut changes = Vec::new();
    if let Some(tag) = tag {
        if let Some(at) = repository.find(&json!({ "imageTag": tag })) {
            repository.images[at].tags.remove(tag);
            changes.push(repository.keep(&repository.images[at]));
        }
        image.tags.insert(tag.to_owned());
        image.had_tag = true;
    }
    changes.push(repository.keep(&image));
    if records.state.schema() >= SCHEMA_KEPT_DATA {
        changes.push(announce_push(&repository.name, &image.manifest, tag));
    }
    let answer = set(json!({ "image": repository.shown(&image, tag) }));
    repository.images.push(image);
    repository.obey(repository.policy().as_ref(), &mut changes);
    Ok((changes, answer))
}

/// Tells EventBridge, with the lineage of the write that pushes.
fn announce_push(repository: &str, manifest: &Manifest, tag: Option<&str>) -> Change {
    let detail = set(json!({
        "action-type": "PUSH", "result": "SUCCESS", "repository-name": repository, "image-digest": manifest.digest,
        "image-tag": tag, "manifest-media-type": manifest.media_type, "artifact-media-type": manifest.artifact_type,
    }));
    let event = json!({ "Source": "aws.ecr", "DetailType": "ECR Image Action", "Detail": detail }).to_string();
    // Only a registry without EventBridge refuses this write.
    Change::Other(Box::new(move |apply| drop(table::write_by_name(apply, "events", "AnnounceEvent", &event))))
}

pub(super) fn get(records: &Records<'_>, given: &Members) -> Answered {
    let repository = Repository::of(records, given)?;
    let (mut images, mut failures) = (Vec::new(), Vec::new());
    for id in repository.ids(given)? {
        match repository.find(id) {
            Some(at) => images.push(repository.shown(&repository.images[at], id["imageTag"].as_str())),
            None => failures.push(repository.not_found(id)),
        }
    }
    Ok(set(json!({ "images": images, "failures": failures })))
}

/// By a tag that goes, and the image with its last one; by a digest the image with all its tags.
pub(super) fn delete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut repository = Repository::of(records, given)?;
    let (mut changes, mut gone, mut failures) = (Vec::new(), Vec::new(), Vec::new());
    for asked in repository.ids(given)? {
        let Some(at) = repository.find(asked) else {
            failures.push(repository.not_found(asked));
            continue;
        };
        let (image, tag) = (&repository.images[at], asked["imageTag"].as_str());
        let is_part = repository.images.iter().any(|other| other.manifest.children.contains(&image.manifest.digest));
        match tag {
            Some(tag) if image.tags.len() > 1 || is_part => {
                gone.push(id(image, Some(tag)));
                repository.images[at].tags.remove(tag);
                changes.push(repository.keep(&repository.images[at]));
            }
            _ if is_part => {
                let reason = "Requested image is referenced by a manifest list";
                failures.push(failure(asked, "ImageReferencedByManifestList", reason));
            }
            _ => {
                gone.extend(ids_of(image).map(|(_, id)| id));
                repository.remove(at, &mut changes);
            }
        }
    }
    Ok((changes, set(json!({ "imageIds": gone, "failures": failures }))))
}

/// One for each tag, or one without; each with its key in pages.
fn ids_of(image: &Image) -> impl Iterator<Item = (String, Value)> {
    let tags = image.tags.iter().map(|tag| Some(tag.as_str())).chain(image.tags.is_empty().then_some(None));
    tags.map(|tag| (format!("{}:{}", image.manifest.digest, tag.unwrap_or_default()), id(image, tag)))
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let repository = Repository::of(records, given)?;
    page(records, given, "imageIds", repository.filtered(given).flat_map(ids_of))
}

pub(super) fn list_referrers(records: &Records<'_>, given: &Members) -> Answered {
    let repository = Repository::of(records, given)?;
    let field = |path: &str| at(given, path).and_then(Value::as_str);
    let subject = field("subjectId.imageDigest").filter(|digest| is_digest(digest));
    let subject = subject.ok_or_else(|| records.invalid(Aws, "Invalid parameter at 'subjectId.imageDigest'."))?;
    let types = texts(at(given, "filter.artifactTypes"));
    let is_active = matches!(field("filter.artifactStatus"), None | Some("ACTIVE" | "ANY"));
    let referrers = repository.images.iter().filter(|_| is_active).filter_map(|image| {
        let Manifest { text, digest, media_type, artifact_type, .. } = &image.manifest;
        let (_, annotations) = image.manifest.attachment().filter(|(to, _)| to == subject)?;
        let is_asked = types.is_empty() || artifact_type.as_deref().is_some_and(|own| types.contains(&own));
        let referrer = set(json!({
            "digest": digest, "mediaType": media_type, "artifactType": artifact_type, "size": text.len(),
            "annotations": annotations, "artifactStatus": "ACTIVE",
        }));
        is_asked.then(|| (digest.clone(), referrer.into()))
    });
    page(records, given, "referrers", referrers)
}

pub(super) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    let repository = Repository::of(records, given)?;
    let mut asked = BTreeSet::new();
    for id in repository.ids(given)? {
        let missing = || {
            let [digest, tag] = ["imageDigest", "imageTag"].map(|name| id[name].as_str().unwrap_or("null"));
            let id = format!("{{imageDigest:'{digest}', imageTag:'{tag}'}}");
            let text = format!("The image with imageId {id} does not exist within {}", repository.place());
            refused(Origin::missing(&id), "ImageNotFoundException", text)
        };
        asked.insert(&repository.images[repository.find(id).ok_or_else(missing)?].manifest.digest);
    }
    let size = |image: &Image| image.manifest.blobs.iter().map(|blob| blob.size).sum::<u64>();
    let detail = |image: &Image| {
        let Manifest { digest, media_type, artifact_type, children, .. } = &image.manifest;
        // That of an index is that of its largest image.
        let parts = repository.images.iter().filter(|other| children.contains(&other.manifest.digest));
        let detail = set(json!({
            "registryId": records.scope.account, "repositoryName": repository.name, "imageDigest": digest,
            "imageTags": Some(&image.tags).filter(|tags| !tags.is_empty()), "imagePushedAt": seconds(image.pushed),
            "imageSizeInBytes": parts.map(size).max().unwrap_or_else(|| size(image)), "imageStatus": "ACTIVE",
            "imageManifestMediaType": media_type, "artifactMediaType": artifact_type,
        }));
        (digest.clone(), Value::Object(detail))
    };
    let found = repository.filtered(given).filter(|image| asked.is_empty() || asked.contains(&image.manifest.digest));
    page(records, given, "imageDetails", found.map(detail))
}

pub(super) fn check_layers(records: &Records<'_>, given: &Members) -> Answered {
    let name = text(given, "repositoryName");
    repository(records, name)?;
    let layers = items(given, "layerDigests").iter().filter_map(Value::as_str).map(|digest| {
        let size = Layer::get(records, &(within(name) + digest)).map(|layer| layer.blob.size);
        let availability = if size.is_some() { "AVAILABLE" } else { "UNAVAILABLE" };
        set(json!({ "layerDigest": digest, "layerAvailability": availability, "layerSize": size }))
    });
    Ok(set(json!({ "layers": layers.collect::<Vec<_>>(), "failures": [] })))
}

pub(super) fn keep_layer(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let name = text(given, "repositoryName");
    repository(records, name)?;
    let blob: Blob = typed(given, "blob").ok_or_else(|| records.invalid(Aws, "The field blob is required."))?;
    if Layer::count(records, &within(name)) >= LAYERS_MAX {
        return Err(refused(
            Gap,
            "LimitExceededException",
            format!("A repository can have at most {LAYERS_MAX} layers."),
        ));
    }
    let row = within(name) + &blob.digest;
    Ok((vec![Layer { blob, used: records.now }.put(&row)], Members::new()))
}

pub(super) fn forget_layer(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (repository, digest) = (Repository::of(records, given)?, text(given, "digest"));
    let has = |image: &&Image| image.manifest.blobs.iter().any(|blob| blob.digest == digest);
    if let Some(image) = repository.images.iter().find(has) {
        return Err(refused(
            Aws,
            "LayerInUseException",
            format!("The image {} has this layer.", image.manifest.digest),
        ));
    }
    Ok((vec![Layer::remove(&repository.row(digest))], Members::new()))
}

pub(super) fn keep_address(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let all: Vec<(String, Address)> = Address::under(records, "").collect();
    let oldest = all.iter().min_by_key(|(_, address)| address.since).filter(|_| all.len() >= ADDRESSES_MAX);
    let new = Address { since: records.now }.put(&Address::name(text(given, "address")));
    Ok((oldest.map(|(name, _)| Address::remove(name)).into_iter().chain([new]).collect(), Members::new()))
}

/// The request of [`EXPIRE`]. The table finds the repository by this field, as it does for AWS's operations.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Expiry<'a> {
    repository_name: &'a str,
}

pub(super) fn expire(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    Ok((Repository::of(records, given)?.expire(), Members::new()))
}

/// Between two looks at whether something in a repository has expired. Pushes don't change the repository's own record.
const EXPIRY_CHECK_MS: Millis = 30_000;

/// Removes a repository's expired images and unused layers.
pub(crate) const EXPIRY: Timer = table::timer("ecr/repository/", |row, query| {
    let records = Records { now: query.now, ..Records::new(&super::TABLE, query.state, query.scope) };
    let found = records.get(&row.key.name).and_then(|record| Repository::of(&records, &record.members).ok());
    let Some(repository) = found else { return Next::Idle };
    let request = json!(Expiry { repository_name: &repository.name });
    match repository.expire().is_empty() {
        true => Next::At(query.now + EXPIRY_CHECK_MS),
        false => Next::call("ecr", EXPIRE, request),
    }
});

pub(super) fn put_policy(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let mut repository = Repository::of(records, given)?;
    let policy = Policy::read(text(given, "lifecyclePolicyText"));
    let policy = policy.map_err(|why| invalid_policy(&format!("{INVALID}: {why}")))?;
    let put = Operation::new("PutLifecyclePolicy", Does::Put, LIFECYCLE, POLICY_TEXT);
    let (mut changes, answer) = changes::decide(*records, &put, given)?;
    repository.obey(Some(&policy), &mut changes);
    Ok((changes, answer))
}

pub(super) fn delete_repository(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let repository = Repository::of(records, given)?;
    if !repository.images.is_empty() && typed(given, "force") != Some(true) {
        let text = format!(
            "The repository with name '{}' in registry with id '{}' cannot be deleted because it still contains images",
            repository.name, records.scope.account
        );
        return Err(refused(Aws, "RepositoryNotEmptyException", text));
    }
    let delete = Operation::new("DeleteRepository", Does::Delete, REPOSITORY, r#"{ "repository": "{*}" }"#);
    let (mut changes, answer) = changes::decide(*records, &delete, given)?;
    changes.extend(Image::remove_under(records, &within(&repository.name)));
    changes.extend(Layer::remove_under(records, &within(&repository.name)));
    changes.extend(Upload::remove_under(records, &within(&repository.name)));
    Ok((changes, answer))
}
