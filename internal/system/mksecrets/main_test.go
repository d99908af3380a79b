package main

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// kubernetes is an API server with the secrets of one namespace.
type kubernetes struct {
	account string

	mu      sync.Mutex
	secrets map[string]secret
	created func(w http.ResponseWriter) // answers a creation, which has taken effect
}

func write(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func start(t *testing.T) *kubernetes {
	k := &kubernetes{secrets: map[string]secret{}, created: func(w http.ResponseWriter) { w.WriteHeader(http.StatusCreated) }}
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		k.mu.Lock()
		defer k.mu.Unlock()
		name, _ := strings.CutPrefix(r.URL.Path, "/api/v1/namespaces/lab/secrets")
		found, exists := k.secrets[strings.TrimPrefix(name, "/")]
		var err error
		switch {
		case r.Header.Get("Authorization") != "Bearer word":
			http.Error(w, `{"message": "secrets is forbidden"}`, http.StatusForbidden)
		case r.Method == http.MethodPost && name == "":
			err = json.NewDecoder(r.Body).Decode(&found)
			k.secrets[found.Metadata.Name] = found
			k.created(w)
		case exists:
			err = json.NewEncoder(w).Encode(found)
		default:
			http.NotFound(w, r)
		}
		if err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(s.Close)
	address := s.Listener.Addr().(*net.TCPAddr)
	t.Setenv("KUBERNETES_SERVICE_HOST", address.IP.String())
	t.Setenv("KUBERNETES_SERVICE_PORT", fmt.Sprint(address.Port))
	root := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	k.account = write(t, map[string]string{"ca.crt": string(root), "namespace": "lab", "token": "word\n"})
	return k
}

// install stores two folders, one within the other, whose files have this text.
func (k *kubernetes) install(ctx context.Context, t *testing.T, text string) error {
	dir := write(t, map[string]string{"authority.pem": text, "a/key.pem": text})
	return run(ctx, k.account, []string{"authority=" + dir, "key-a=" + filepath.Join(dir, "a")})
}

func (k *kubernetes) want(t *testing.T, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for name, s := range k.secrets {
		for file, text := range s.Data {
			got[name+"/"+file] = string(text)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the secrets have %v, want %v", got, want)
	}
}

var first = map[string]string{"authority/authority.pem": "first", "key-a/key.pem": "first"}

func TestAnUpgradeKeepsTheKeys(t *testing.T) {
	k := start(t)
	for _, text := range []string{"first", "second"} {
		if err := k.install(t.Context(), t, text); err != nil {
			t.Fatal(err)
		}
		k.want(t, first)
	}
}

func TestTwoAuthoritiesAreNotMixed(t *testing.T) {
	k := start(t)
	k.secrets["key-a"] = secret{metadata{"key-a"}, map[string][]byte{"key.pem": []byte("first")}}
	if err := k.install(t.Context(), t, "second"); err == nil || !strings.Contains(err.Error(), "restore authority; or for new keys delete key-a") {
		t.Errorf("got %v", err)
	}
	k.want(t, map[string]string{"key-a/key.pem": "first"})
}

func TestALostAnswerIsRetried(t *testing.T) {
	k := start(t)
	k.created = func(w http.ResponseWriter) { w.WriteHeader(http.StatusGatewayTimeout) }
	if err := k.install(t.Context(), t, "first"); err != nil {
		t.Fatal(err)
	}
	k.want(t, first)
}

func TestTheServersReasonIsReported(t *testing.T) {
	k := start(t)
	api, err := connect(k.account)
	if err != nil {
		t.Fatal(err)
	}
	api.token = "other"
	err = store(t.Context(), api, []secret{{Metadata: metadata{"key-a"}}})
	if want := "read secret key-a: secrets is forbidden"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestRetriesEnd(t *testing.T) {
	k := start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	k.created = func(w http.ResponseWriter) {
		cancel()
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	if err := k.install(ctx, t, "first"); err == nil || !strings.HasPrefix(err.Error(), "create secret authority: ") {
		t.Errorf("got %v", err)
	}
}
