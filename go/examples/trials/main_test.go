//go:build linux

// Package trials runs replicas of ../counter against a real API server, real agents and real Redis servers.
package trials

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"quorate.dev/go/internal/testbed"
)

var (
	voters  *testbed.Voters
	config  *rest.Config
	cluster *kubernetes.Clientset
	// The path of the operator's binary.
	counter string
)

func TestMain(m *testing.M) {
	testbed.Main(m, func(t testbed.T) {
		voters = testbed.StartVoters(t)
		counter = buildAsDocumented(t)
		config = startAPIServer(t)
	})
}

// startAPIServer starts etcd and the kube-apiserver of scripts/cluster.sh. Unlike that script, it needs no root.
func startAPIServer(t testbed.T) *rest.Config {
	folder, token := testbed.TempDir(t), rand.Text()
	file := func(name string, content []byte) string {
		testbed.Check(t, os.WriteFile(filepath.Join(folder, name), content, 0o600))
		return filepath.Join(folder, name)
	}
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	testbed.Check(t, err)
	key := file("key", pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private)}))
	etcd := "http://127.0.0.1:" + freePort(t)
	testbed.Start(t, nil, "etcd", "--data-dir", filepath.Join(folder, "etcd"),
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd, "--listen-peer-urls", "http://127.0.0.1:0")
	port := freePort(t)
	server := testbed.Start(t, nil, filepath.Join(testbed.RepoRoot(t), ".tools/cluster/bin/kube-apiserver"),
		"--etcd-servers", etcd, "--bind-address", "127.0.0.1", "--secure-port", port, "--cert-dir", folder,
		"--advertise-address", "127.0.0.1", "--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.0.0.0/24",
		"--token-auth-file", file("tokens", []byte(token+",admin,admin,system:masters\n")), "--authorization-mode", "RBAC",
		"--service-account-issuer", "https://kubernetes.default.svc",
		"--service-account-key-file", key, "--service-account-signing-key-file", key)
	server.WaitForOutput(t, "Serving securely")
	config := &rest.Config{Host: "https://127.0.0.1:" + port, BearerToken: token, QPS: -1}
	config.CAFile = filepath.Join(folder, "apiserver.crt")
	cluster, err = kubernetes.NewForConfig(config)
	testbed.Check(t, err)
	testbed.Eventually(t, "a ready API server", func() bool {
		return cluster.RESTClient().Get().AbsPath("/readyz").Do(context.Background()).Error() == nil
	})
	return config
}

func freePort(t testbed.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testbed.Check(t, err)
	defer listener.Close()
	return fmt.Sprint(listener.Addr().(*net.TCPAddr).Port)
}

// proxy returns a kubeconfig that leads to the API server. While isCut is set, requests for Leases get no response.
func proxy(t *testing.T, isCut *atomic.Bool) string {
	target, err := url.Parse(config.Host)
	testbed.Check(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.Transport, err = rest.TransportFor(config)
	testbed.Check(t, err)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	ended := t.Context()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isCut.Load() && strings.Contains(r.URL.Path, "/leases") {
			<-ended.Done()
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	file := filepath.Join(testbed.TempDir(t), "kubeconfig")
	testbed.Check(t, os.WriteFile(file, fmt.Appendf(nil, kubeconfig, server.URL), 0o600))
	return file
}

const kubeconfig = `
current-context: test
contexts: [{name: test, context: {cluster: test}}]
clusters: [{name: test, cluster: {server: %q}}]
`
