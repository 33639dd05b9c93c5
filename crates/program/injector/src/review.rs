//! Handles one admission review. The response is a patch that adds the candidate, or a refusal with cause and
//! remedy.
//!
//! A review changes nothing in the cluster, so a dry run needs no special handling.

use std::sync::Arc;
use std::time::Duration;

use kube::api::{DynamicObject, ResourceExt};
use kube::core::admission::{AdmissionRequest, AdmissionResponse, Operation};
use quorate_inject::{InjectedPod, Owner, Pod, Traffic};
use serde_json::Value;

use crate::images::ImageReader;
use crate::load::ReviewPermit;
use crate::metrics::{Metrics, Outcome};
use crate::namespace::Namespace;
use crate::{SettingsParser, annotations, api, trust};

/// The timeout of an admission review. Shorter than the webhook's `timeoutSeconds` of 20, so that the user
/// gets an explanation instead of a bare timeout.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(18);

pub(crate) struct Reviewer {
    pub(crate) namespaces: Arc<[Namespace]>,
    pub(crate) traffic_accounts: Vec<String>,
    pub(crate) trust_servers: Option<String>,
    pub(crate) parse_settings: SettingsParser,
    pub(crate) images: ImageReader,
    pub(crate) metrics: Metrics,
}

impl Reviewer {
    pub(crate) async fn review<'a>(
        &'a self,
        request: &AdmissionRequest<DynamicObject>,
        mut permit: ReviewPermit<'a>,
    ) -> AdmissionResponse {
        let response = tokio::time::timeout(REVIEW_TIMEOUT, self.admit(request, &mut permit)).await;
        let response = response.unwrap_or_else(|_| {
            Err(format!("the API server and the registry have not answered within {REVIEW_TIMEOUT:?}"))
        });
        response.unwrap_or_else(|problem| {
            self.metrics.count(Outcome::Refused);
            let problem = annotations::append_annotation_hints(&problem);
            tracing::warn!(namespace = request.namespace, pod = pod_name(request), problem, "pod refused");
            AdmissionResponse::from(request).deny(format!("this pod cannot get a candidate: {problem}"))
        })
    }

    async fn admit<'a>(
        &'a self,
        request: &AdmissionRequest<DynamicObject>,
        permit: &mut ReviewPermit<'a>,
    ) -> Result<AdmissionResponse, String> {
        let is_new_pod = request.kind.kind == "Pod" && request.operation == Operation::Create;
        let object = if is_new_pod { request.object.as_ref() } else { None };
        let object = object.ok_or("the webhook must be called only for pods, and only at CREATE")?;

        let namespace = request.namespace.as_deref().unwrap_or_default();
        let Some(served) = self.namespaces.iter().find(|served| served.name == namespace) else {
            return Err(format!(
                "this injector does not serve the namespace {namespace}: add it to the value `namespaces` of \
                 Quorate's release, and wait for the injector's rollout"
            ));
        };

        let before = serde_json::to_value(object).map_err(|error| error.to_string())?;
        if quorate_inject::has_candidate(&before) {
            tracing::debug!(namespace, pod = pod_name(request), "the pod has a candidate already");
            self.metrics.count(Outcome::Unchanged);
            return Ok(request.into());
        }

        let flags = annotations::to_flags(object.annotations())?;
        let InjectedPod { mut pod, election, warnings } =
            Box::pin(self.inject(served, &before, flags, permit)).await?;
        let warnings: Vec<String> =
            warnings.iter().map(|warning| annotations::append_annotation_hints(warning)).collect();
        // Also store the warnings in the pod. The API server shows them only to the pod's creator, which is
        // usually a controller.
        if !warnings.is_empty() {
            pod["metadata"]["annotations"][annotations::WARNINGS_ANNOTATION] = warnings.join("\n").into();
        }

        let election = election.map(|name| name.replace("$(POD_NAMESPACE)", namespace));
        tracing::info!(
            namespace,
            pod = pod_name(request),
            election,
            dry_run = request.dry_run,
            "pod injected"
        );
        self.metrics.count(Outcome::Injected);

        let mut response = AdmissionResponse::from(request);
        response.warnings = Some(warnings);
        response.with_patch(json_patch::diff(&before, &pod)).map_err(|error| error.to_string())
    }

    async fn inject<'a>(
        &self,
        namespace: &'a Namespace,
        object: &Value,
        flags: Vec<String>,
        permit: &mut ReviewPermit<'a>,
    ) -> Result<InjectedPod, String> {
        let settings = (self.parse_settings)(flags)?;
        let mut warnings = Vec::new();
        if settings.traffic == Traffic::Leader {
            warnings.extend(self.service_account_warning(&namespace.name, object));
        }

        let (owners, neighbours) = tokio::join!(read_owners(namespace, object), namespace.neighbours());
        let owners = owners?;
        let pod = Pod::new(object, &owners, settings.clone()).map_err(|refusal| refusal.to_string())?;
        let image = async {
            Some(self.images.find(namespace, object, &pod.needed_image()?, permit, &mut warnings).await)
        };
        let others = async {
            if pod.has_service(&neighbours) { namespace.pod_groups().await } else { Arc::default() }
        };
        let (image, others) = tokio::join!(image, others);

        let mut injected =
            pod.inject(image, &neighbours, others.as_deref()).map_err(|refusal| refusal.to_string())?;
        if let Some(release_trust) = &self.trust_servers {
            warnings.extend(trust::warning(release_trust, &injected.pod, &settings));
        }
        injected.warnings.extend(warnings);
        Ok(injected)
    }

    /// A warning if the release does not let the pod's service account label pods. Not an error, because
    /// another binding may grant the rights.
    fn service_account_warning(&self, namespace: &str, pod: &Value) -> Option<String> {
        let account =
            format!("{namespace}/{}", pod["spec"]["serviceAccountName"].as_str().unwrap_or("default"));
        (!self.traffic_accounts.contains(&account)).then(|| {
            format!(
                "the leader may lack the rights to label its pod, and a Service would then have no endpoints: add {account} \
                 to the value traffic.serviceAccounts of Quorate's release"
            )
        })
    }
}

async fn read_owners(namespace: &Namespace, pod: &Value) -> Result<Vec<Value>, String> {
    let mut owners = Vec::new();
    while let Some(Owner { group, version, kind, name, uid }) = Owner::next(pod, &owners) {
        let object =
            api::send(namespace.objects((group, version, kind)).get(name)).await.map_err(|error| {
                format!(
                    "its election is derived from the {kind} {name}, which cannot be read: {}",
                    error.message
                )
            })?;
        if object.uid().as_deref() != Some(uid) {
            return Err(format!("the {kind} {name} that made it has been replaced by another of that name"));
        }
        owners.push(serde_json::to_value(object).map_err(|error| error.to_string())?);
    }
    Ok(owners)
}

/// The pod's name for logs, or its `generateName`, because most pods are named only after the webhook.
fn pod_name(request: &AdmissionRequest<DynamicObject>) -> Option<String> {
    request.object.as_ref().map(ResourceExt::name_any)
}
