//! Answers one admission review: with a patch that adds the candidate, or with a refusal that has cause and remedy.
//!
//! It changes nothing in the cluster, so a dry run is a review like any other.

use std::time::Duration;

use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ResourceExt};
use kube::core::admission::{AdmissionRequest, AdmissionResponse, Operation};
use quorate_inject::{InjectedPod, Owner, Pod, Traffic};
use serde_json::Value;

use crate::api::{self, ApiServer};
use crate::images::Images;
use crate::{SettingsParser, annotations};

/// Below the webhook's `timeoutSeconds` of 20, so that the user reads this refusal and not a bare timeout.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(18);

pub(crate) struct Reviewer {
    pub(crate) namespaces: Vec<String>,
    pub(crate) traffic_accounts: Vec<String>,
    pub(crate) parse_settings: SettingsParser,
    pub(crate) images: Images,
    pub(crate) api: ApiServer,
}

impl Reviewer {
    pub(crate) async fn review(&self, request: &AdmissionRequest<DynamicObject>) -> AdmissionResponse {
        let response = tokio::time::timeout(REVIEW_TIMEOUT, self.admit(request)).await;
        let response = response.unwrap_or_else(|_| {
            Err(format!("the API server and the registry have not answered within {REVIEW_TIMEOUT:?}"))
        });
        response.unwrap_or_else(|problem| {
            let problem = annotations::translate(&problem);
            tracing::warn!(namespace = request.namespace, pod = pod_name(request), problem, "pod refused");
            AdmissionResponse::from(request).deny(format!("this pod cannot get a candidate: {problem}"))
        })
    }

    async fn admit(&self, request: &AdmissionRequest<DynamicObject>) -> Result<AdmissionResponse, String> {
        let is_new_pod = request.kind.kind == "Pod" && request.operation == Operation::Create;
        let object = request.object.as_ref().filter(|_| is_new_pod);
        let object = object.ok_or("the webhook must be called only for pods, and only at CREATE")?;
        let namespace = request.namespace.as_deref().unwrap_or_default();
        if !self.namespaces.iter().any(|served| served == namespace) {
            return Err(format!(
                "this injector does not serve the namespace {namespace}: add it to the value `namespaces` of \
                 Quorate's release, and wait for the injector's rollout"
            ));
        }
        let before = serde_json::to_value(object).map_err(|error| error.to_string())?;
        if quorate_inject::has_candidate(&before) {
            tracing::debug!(namespace, pod = pod_name(request), "the pod has a candidate already");
            return Ok(request.into());
        }

        let flags = annotations::to_flags(object.annotations())?;
        let InjectedPod { mut pod, election, warnings } = self.inject(namespace, &before, flags).await?;
        let warnings: Vec<String> = warnings.iter().map(|warning| annotations::translate(warning)).collect();
        // The API server shows warnings only to the creator of the pod, which is usually a controller.
        if !warnings.is_empty() {
            pod["metadata"]["annotations"][annotations::WARNINGS] = warnings.join("\n").into();
        }
        let election = election.map(|name| name.replace("$(POD_NAMESPACE)", namespace));
        tracing::info!(
            namespace,
            pod = pod_name(request),
            election,
            dry_run = request.dry_run,
            "pod injected"
        );
        let mut response = AdmissionResponse::from(request);
        response.warnings = Some(warnings);
        response.with_patch(json_patch::diff(&before, &pod)).map_err(|error| error.to_string())
    }

    async fn inject(
        &self,
        namespace: &str,
        object: &Value,
        flags: Vec<String>,
    ) -> Result<InjectedPod, String> {
        let settings = (self.parse_settings)(flags)?;
        let account_warning =
            self.check_account(namespace, object).filter(|_| settings.traffic == Traffic::Leader);
        let mut owners = Vec::new();
        while let Some(owner) = Owner::next(object, &owners) {
            owners.push(self.read_owner(namespace, owner).await?);
        }
        let pod = Pod::new(object, &owners, settings)?;
        let image = match pod.needed_image() {
            Some(image) => Some(self.images.read(namespace, object, &image).await),
            None => None,
        };
        let mut injected = pod.inject(image)?;
        injected.warnings.extend(account_warning);
        Ok(injected)
    }

    /// A warning if the release does not let the pod label itself. Its account may have the rights from elsewhere.
    fn check_account(&self, namespace: &str, pod: &Value) -> Option<String> {
        let account =
            format!("{namespace}/{}", pod["spec"]["serviceAccountName"].as_str().unwrap_or("default"));
        (!self.traffic_accounts.contains(&account)).then(|| {
            format!(
                "the leader may lack the rights to label its pod, and a Service would then lead nowhere: add {account} \
                 to the value traffic.serviceAccounts of Quorate's release"
            )
        })
    }

    async fn read_owner(&self, namespace: &str, owner: Owner<'_>) -> Result<Value, String> {
        let Owner { group, version, kind, name, uid } = owner;
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
        let objects = Api::<DynamicObject>::namespaced_with(self.api.client.clone(), namespace, &resource);
        let object = api::send(objects.get(name)).await.map_err(|error| {
            format!("its election follows from the {kind} {name}, which cannot be read: {}", error.message)
        })?;
        if object.uid().as_deref() != Some(uid) {
            return Err(format!("the {kind} {name} that made it has been replaced by another of that name"));
        }
        serde_json::to_value(object).map_err(|error| error.to_string())
    }
}

/// Most pods get their name only after the webhook.
fn pod_name(request: &AdmissionRequest<DynamicObject>) -> Option<String> {
    request.object.as_ref().map(ResourceExt::name_any)
}
