//go:build unix

package commands

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"convoy/infer"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/testkeys"
)

const servedToken = "0123456789abcdef"

// servedImage is a PGM file.
var servedImage = "P5 28 28 255\n" + strings.Repeat("\x00\x00\x00\x00\xff\xff\x80", 112)

// modelServer is a process of `model serve`.
type modelServer struct {
	*exec.Cmd
	url string
	log *bufio.Scanner
}

func serveModel(t *testing.T, args ...string) modelServer {
	t.Helper()
	s := modelServer{Cmd: exec.Command("coordinator", append([]string{"model", "serve", "--listen", "127.0.0.1:0", "--threads", "1", "--addr", testenv.ReserveAddress(t)}, args...)...)}
	log, err := s.StderrPipe()
	must(t, err)
	must(t, s.Start())
	t.Cleanup(func() { _, _ = s.Process.Kill(), s.Wait() }) // it may have ended
	s.log = bufio.NewScanner(log)
	s.url = decode[struct{ URL string }](t, s.logged(t, "serving the model")).URL
	return s
}

// logged returns the next line of the log that has a text.
func (s modelServer) logged(t *testing.T, text string) string {
	t.Helper()
	for s.log.Scan() {
		if t.Log(s.log.Text()); strings.Contains(s.log.Text(), text) {
			return s.log.Text()
		}
	}
	t.Fatal("the server ended")
	return ""
}

// wants sends a request such as "POST predict", with names and values of headers.
func (s modelServer) wants(t *testing.T, secure *tls.Config, status int, request string, headers ...string) string {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, s.url+path, strings.NewReader(servedImage))
	must(t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	answer, err := (&http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}).RoundTrip(r)
	must(t, err)
	defer func() { _ = answer.Body.Close() }()
	body := bodyOf(t, answer)
	if answer.StatusCode != status {
		t.Errorf("%s %q: %s %s, want %d", request, headers, answer.Status, body, status)
	}
	if status >= 400 && decode[struct{ Error string }](t, body).Error == "" {
		t.Errorf("%s %q: %s names no error", request, headers, body)
	}
	return body
}

func TestModelServe(t *testing.T) {
	t.Parallel()
	run := filepath.Join(t.TempDir(), "run")
	trained(t, append(tiny(t), "--out", run)...)
	model := filepath.Join(run, "model.safetensors")
	for name, test := range map[string]func(*testing.T, string){
		"loopback": testServeOnLoopback, "shutdown": testServeFinishesRequests, "token": testServeWithAToken, "keys": testServeWithKeys,
		"reload": testServeReloads, "precision": testServeInAPrecision,
	} {
		t.Run(name, func(t *testing.T) {
			skip.Case(t, name == "loopback")
			test(t, model)
		})
	}
}

func testServeOnLoopback(t *testing.T, file string) {
	s := serveModel(t, file)
	model, err := infer.Open(file, infer.Options{})
	must(t, err)
	want, err := model.PredictBytes(t.Context(), []byte(servedImage))
	must(t, err)
	got := decode[[]struct {
		Label string
		Score float64
	}](t, s.wants(t, nil, 200, "POST predict"))
	for i, class := range want.Top(5) {
		if got[i].Label != class.Name || got[i].Score != class.Probability {
			t.Errorf("%v, want %v", got[i], class)
		}
	}
	s.wants(t, nil, 400, "POST predict?top_k=x")
	s.wants(t, nil, 403, "POST predict", "Sec-Fetch-Site", "cross-site")
	s.wants(t, nil, 403, "GET model", "Host", "rebound.example")
	s.wants(t, nil, 403, "OPTIONS predict", "Access-Control-Request-Method", "POST")
	page := s.wants(t, nil, 200, "GET metrics")
	for _, line := range []string{
		`requests_total{code="200",route="predict"} 1`, `requests_total{code="400",route="predict"} 1`,
		`request_seconds_count{route="predict"} 1`, "batch_images_sum 1", "waiting_requests 0",
	} {
		if !strings.Contains(page, "\nconvoy_model_"+line+"\n") {
			t.Errorf("no metric %s", line)
		}
	}
	for url, want := range map[string]int{s.url: 0, s.url + "health": 0, s.url + "other": 1, "http://" + testenv.ReserveAddress(t): 1, "8080": 2} {
		if code, _, stderr := ran(t, "healthcheck", "--url", url, "--timeout", "1m"); code != want {
			t.Errorf("healthcheck of %s: exit code %d, want %d: %s", url, code, want, stderr)
		}
	}
}

func testServeReloads(t *testing.T, file string) {
	served, other := filepath.Join(t.TempDir(), "served.safetensors"), filepath.Join(t.TempDir(), "run")
	trained(t, append(tiny(t), "--seed", "77", "--out", other)...)
	first, second := contentOf(t, file), contentOf(t, filepath.Join(other, "model.safetensors"))
	must(t, os.WriteFile(served, first, 0o600))
	s := serveModel(t, served)
	before := s.wants(t, nil, 200, "POST predict")
	for _, step := range []struct {
		content []byte
		logged  string
		same    bool
	}{{second[:len(second)/2], "kept the previous model", true}, {second, "replaced the model", false}, {first, "replaced the model", true}} {
		must(t, os.WriteFile(served, step.content, 0o600))
		must(t, s.Process.Signal(syscall.SIGHUP))
		s.wants(t, nil, 200, "POST predict")
		line := s.logged(t, `"path"`)
		if got := s.wants(t, nil, 200, "POST predict"); !strings.Contains(line, step.logged) || (got == before) != step.same {
			t.Errorf("after %s the answer is %s, and was %s", line, got, before)
		}
	}
}

func testServeInAPrecision(t *testing.T, file string) {
	served, other := filepath.Join(t.TempDir(), "served.safetensors"), filepath.Join(t.TempDir(), "run")
	trained(t, append(tiny(t), "--seed", "77", "--out", other)...)
	must(t, os.WriteFile(served, contentOf(t, file), 0o600))
	s := serveModel(t, served, "--precision", "int16")
	wantIntegers := func(when string) {
		if got := decode[struct{ Arithmetic string }](t, s.wants(t, nil, 200, "GET model")).Arithmetic; got != "int16" {
			t.Errorf("%s the server computes in %q", when, got)
		}
	}
	wantIntegers("at its start")
	must(t, os.WriteFile(served, contentOf(t, filepath.Join(other, "model.safetensors")), 0o600))
	must(t, s.Process.Signal(syscall.SIGHUP))
	s.logged(t, "replaced the model")
	wantIntegers("after a reload")
}

func testServeFinishesRequests(t *testing.T, file string) {
	s := serveModel(t, file)
	address := strings.Trim(strings.TrimPrefix(s.url, "http:"), "/")
	conn, err := net.Dial("tcp", address)
	must(t, err)
	defer func() { _ = conn.Close() }()
	answers := bufio.NewReader(conn)
	exchange := func(text string, status int) {
		_, err := io.WriteString(conn, text)
		must(t, err)
		answer, err := http.ReadResponse(answers, nil)
		if err != nil || answer.StatusCode != status {
			t.Fatalf("%v, %v, want status %d", answer, err, status)
		}
	}
	exchange(fmt.Sprintf("POST /predict HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", address, len(servedImage)), 100)
	must(t, s.Process.Signal(syscall.SIGTERM))
	for other, err := net.Dial("tcp", address); err == nil; other, err = net.Dial("tcp", address) { // until it stops accepting
		must(t, other.Close())
	}
	exchange(servedImage, 200)
	must(t, s.Wait())
}

// siteOf returns the file with a certificate and its key, and the settings of a client that trusts it.
func siteOf(t *testing.T) (string, *tls.Config) {
	dir, roots := t.TempDir(), x509.NewCertPool()
	site, err := keys.SelfSignedSite("", "127.0.0.1")
	must(t, err)
	must(t, site.Save(dir))
	roots.AppendCertsFromPEM(contentOf(t, filepath.Join(dir, keys.SiteFile)))
	return filepath.Join(dir, keys.SiteFile), &tls.Config{RootCAs: roots}
}

func tokenFile(t *testing.T, token string) string {
	path := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(path, []byte(token+"\n"), 0o600))
	return path
}

func testServeWithAToken(t *testing.T, file string) {
	site, secure := siteOf(t)
	s := serveModel(t, file, "--http-cert", site, "--http-key", site, "--token-file", tokenFile(t, servedToken))
	for _, request := range []string{"POST predict", "POST explain", "GET model", "GET metrics"} {
		s.wants(t, secure, 200, request, "Authorization", "Bearer "+servedToken, "Host", "behind-a-proxy.example")
		for _, wrong := range []string{"", "Bearer", "Bearer " + servedToken[1:], "Basic " + servedToken} {
			s.wants(t, secure, 401, request, "Authorization", wrong)
		}
	}
	command(t, "healthcheck", "--url", s.url, "--timeout", "1m")
}

func testServeWithKeys(t *testing.T, file string) {
	authority := testkeys.New(t)
	own := authority.Key(keys.User, "server")
	as := func(caller *keys.Ring) *tls.Config {
		c := own.Config(keys.User) // checks the server's key
		c.GetClientCertificate = caller.Config().GetClientCertificate
		return c
	}
	revoked := authority.Key(keys.User, "bob")
	must(t, own.Revoke(authority.Revoked("bob")...))
	must(t, own.SaveRevocations(filepath.Join(authority.Dir, "server")))
	s := serveModel(t, file, "--require-key", "--tls", filepath.Join(authority.Dir, "server"))
	s.wants(t, as(authority.Key(keys.User, "ada")), 200, "POST predict")
	s.wants(t, as(revoked), 401, "POST predict")
	s.wants(t, as(authority.Key(keys.Worker, "lab")), 401, "POST predict")
	s.wants(t, as(testkeys.New(t).Key(keys.Admin, "stranger")), 401, "POST predict")
	s.wants(t, &tls.Config{InsecureSkipVerify: true}, 401, "POST predict", "Authorization", "Bearer ")
	command(t, "healthcheck", "--url", s.url, "--timeout", "1m")
}

func TestModelServeChecksItsFlagsFirst(t *testing.T) {
	t.Parallel()
	taken := testenv.ListenReserved(t)
	defer func() { _ = taken.Close() }()
	site, _ := siteOf(t)
	values := strings.NewReplacer("TOKEN", tokenFile(t, servedToken), "EMPTY", tokenFile(t, ""), "SITE", site, "TAKEN", taken.Addr().String())
	for line, want := range map[string]string{
		"--listen :0": "anyone could use",
		"--listen 0.0.0.0:0 --http-cert SITE --http-key SITE": "anyone could use",
		"--listen :0 --token-file TOKEN":                      "in transit",
		"--http-url https://model.example":                    "anyone could use",
		"--token-file EMPTY":                                  "16 to 1,000",
		"--token-file TOKEN/absent":                           "name a file",
		"--require-key --tls=":                                "--tls DIR",
		"--http-cert SITE":                                    "give both",
		"--listen TAKEN":                                      "name a free",
		"--listen 8080":                                       "host:port",
		"--max-bytes 0":                                       "want more",
		"--max-bytes 1GiB":                                    "at most 512",
		"--max-pixels 0":                                      "want 1 to",
		"--max-waiting 0":                                     "want 1 or more",
		"--upload-timeout 1h":                                 "up to",
	} {
		args := strings.Fields("model serve absent " + line)
		for i := range args {
			args[i] = values.Replace(args[i])
		}
		if code, _, stderr := ran(t, append(args, "--addr", taken.Addr().String())...); code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d and %q, want 2 and %q", line, code, stderr, want)
		}
	}
}
