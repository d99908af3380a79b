package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"convoy/internal/system/bounded"
)

// secret has the fields of Kubernetes' type Secret that this program uses.
type secret struct {
	Metadata metadata          `json:"metadata"`
	Data     map[string][]byte `json:"data"`
}

type metadata struct {
	Name string `json:"name"`
}

// server is the Kubernetes API server. Two calls do not justify client-go's dependencies.
type server struct {
	client  *http.Client
	secrets string // the URL of those in the pod's namespace
	token   string
}

// connect follows "Accessing the Kubernetes API from a Pod" in Kubernetes' documentation.
func connect(account string) (*server, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: run this program in a pod")
	}
	files := map[string]string{}
	for _, name := range []string{"ca.crt", "namespace", "token"} {
		text, err := bounded.ReadFile(filepath.Join(account, name), bounded.Small)
		if err != nil {
			return nil, fmt.Errorf("%w: give the pod a service account", err)
		}
		files[name] = strings.TrimSpace(string(text))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(files["ca.crt"])) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(account, "ca.crt"))
	}
	return &server{
		client:  &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}, Timeout: patience / 4},
		secrets: fmt.Sprintf("https://%s/api/v1/namespaces/%s/secrets", net.JoinHostPort(host, port), files["namespace"]),
		token:   files["token"],
	}, nil
}

var errNotFound = errors.New("not found")

func (s *server) get(ctx context.Context, name string) (found secret, err error) {
	answer, err := s.call(ctx, http.MethodGet, s.secrets+"/"+name, nil)
	if err == nil {
		err = json.Unmarshal(answer, &found)
	}
	if err != nil {
		return found, fmt.Errorf("read secret %s: %w", name, err)
	}
	return found, nil
}

func (s *server) create(ctx context.Context, wanted secret) error {
	body, err := json.Marshal(wanted)
	if err == nil {
		_, err = s.call(ctx, http.MethodPost, s.secrets, body)
	}
	if err != nil {
		return fmt.Errorf("create secret %s: %w", wanted.Metadata.Name, err)
	}
	return nil
}

func (s *server) call(ctx context.Context, method, url string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+s.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := s.client.Do(request)
	if err != nil {
		return nil, err
	}
	answer, err := bounded.ReadAll(response.Body, bounded.Small)
	switch err = errors.Join(err, response.Body.Close()); {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusNotFound:
		return nil, errNotFound
	case response.StatusCode >= http.StatusMultipleChoices:
		var status struct{ Message string }
		if json.Unmarshal(answer, &status) != nil || status.Message == "" {
			return nil, errors.New(response.Status)
		}
		return nil, errors.New(status.Message)
	}
	return answer, nil
}
