package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	quorate "quorate.dev/go"
)

// termAnnotation stores the largest term that has claimed a ConfigMap.
const termAnnotation = "example.quorate.dev/term"

// The counter's own writes are not a reason to reconcile.
var onlyNew = predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }}

type counter struct {
	client client.Client
	// Reads from the API server: the cache may not have the last count yet.
	reader client.Reader
	// False if the leader is elected by a Kubernetes Lease, which has no fencing token.
	hasTerms bool
}

func (c *counter) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	term, err := quorate.Term(ctx)
	if err != nil && c.hasTerms {
		return ctrl.Result{}, err
	}
	var object corev1.ConfigMap
	if err := c.reader.Get(ctx, request.NamespacedName, &object); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if c.hasTerms {
		if err := c.claim(ctx, &object, term); err != nil {
			return ctrl.Result{}, err
		}
	}

	// The sleep simulates a call to another system that cannot be cancelled.
	logger := ctrl.LoggerFrom(ctx).WithValues("term", term)
	logger.Info("job began")
	time.Sleep(*job)
	logger.Info("job ended")

	count, _ := strconv.Atoi(object.Data["count"])
	object.Data = map[string]string{"count": strconv.Itoa(count + 1)}
	// Count a finished job even while the manager is stopping: the lease is held until Reconcile returns.
	if err := c.client.Update(context.WithoutCancel(ctx), &object); err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: *every}, nil
}

// claim writes the term into the object before any work (docs/libraries/fencing.md). That changes the resourceVersion,
// so the API server rejects a late write from an earlier leader. If that leader reads the object again, it finds the
// larger term.
func (c *counter) claim(ctx context.Context, object *corev1.ConfigMap, term uint64) error {
	seen, _ := strconv.ParseUint(object.Annotations[termAnnotation], 10, 64)
	switch {
	case seen > term:
		return fmt.Errorf("term %d has been replaced by %d", term, seen)
	case seen < term:
		metav1.SetMetaDataAnnotation(&object.ObjectMeta, termAnnotation, strconv.FormatUint(term, 10))
		return c.client.Update(ctx, object)
	}
	return nil
}
