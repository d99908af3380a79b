package hub

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"convoy/internal/formats/classnames"
	"convoy/internal/system/failure"
	"convoy/internal/test/hubtest"
	"convoy/internal/test/skip"
	"convoy/internal/zoo"
)

const name = "org/net.a1"

var (
	values = bytes.Repeat([]byte("weights "), 1000)
	tag    = fmt.Sprintf("%x", sha256.Sum256(values))
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T) *hubtest.Server {
	return hubtest.Start(t, name, map[string][]byte{configFile: []byte(hubtest.ResNet18), safetensorsFile: values})
}

func hubOf(t *testing.T) *Hub {
	h, err := FromEnvironment(os.ExpandEnv)
	check(t, err)
	h.Pause, h.Note = time.Millisecond, func(string) {}
	return &h
}

// get does what a job does. It fails the test if it gets other weights than values.
func get(t *testing.T, h *Hub, name string) (path string, err error) {
	m, err := h.Open(t.Context(), name)
	if err == nil {
		_, err = m.Config(t.Context())
	}
	if err == nil {
		path, err = m.Weights(t.Context())
	}
	if got, _ := os.ReadFile(path); err == nil && !bytes.Equal(got, values) {
		t.Errorf("%s has other weights", path)
	}
	return path, err
}

func mustGet(t *testing.T, h *Hub, name string) string {
	t.Helper()
	path, err := get(t, h, name)
	check(t, err)
	return path
}

func says(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func atStorage(s *hubtest.Server, r *http.Request) bool { return "http://"+r.Host == s.Storage.URL }

func TestCacheServesWithoutServer(t *testing.T) {
	s, h := start(t), hubOf(t)
	h.Offline = true
	_, err := get(t, h, name)
	if says(t, err, "HF_HUB_OFFLINE"); !errors.Is(err, failure.ErrUnreachable) || s.Requests() != "" {
		t.Errorf("offline: %v", err)
	}
	h.Offline = false
	dir := filepath.Join(os.Getenv("HF_HOME"), "hub", "models--org--net.a1")
	path := mustGet(t, h, name)
	ref, err := os.ReadFile(filepath.Join(dir, "refs", "main"))
	if path != filepath.Join(dir, "snapshots", hubtest.Commit, safetensorsFile) || string(ref) != hubtest.Commit || !isFile(filepath.Join(dir, "blobs", tag)) {
		t.Errorf("path %s, main is %s, %v", path, ref, err)
	}
	mustGet(t, h, name+"@refs/pr/1")
	s.Requests()
	if mustGet(t, h, name+"@"+hubtest.Commit); s.Requests() != "" {
		t.Error("a commit in the cache needs no request")
	}

	s.Commit = strings.Repeat("a", 40)
	if newer := mustGet(t, h, name); !strings.Contains(newer, s.Commit) || strings.Contains(s.Requests(), "GET") {
		t.Errorf("a new commit with the same files: %s", newer)
	}
	s.Commit, s.Files[safetensorsFile] = strings.Repeat("b", 40), []byte("newer")
	s.Storage.Close()
	_, err = get(t, h, name)
	says(t, err, "check the network")
	s.Close()
	if last := mustGet(t, h, name); !strings.Contains(last, "aaaa") {
		t.Errorf("without a server: %s, want the last complete commit", last)
	}
}

func TestDamagedFilesAreReplaced(t *testing.T) {
	denied := func(string, string) error { return fs.ErrPermission }
	for kind, links := range map[string][2]func(string, string) error{"symbolic": {os.Symlink, os.Link}, "hard": {denied, os.Link}, "none": {denied, denied}} {
		t.Run(kind, func(t *testing.T) {
			symlink, hardLink = links[0], links[1]
			defer func() { symlink, hardLink = os.Symlink, os.Link }()
			start(t)
			online, offline := hubOf(t), hubOf(t)
			offline.Offline = true
			path := mustGet(t, online, name)
			mustGet(t, offline, name)
			check(t, os.WriteFile(path, bytes.ToUpper(values), 0o644))
			if kind != "none" {
				_, err := get(t, offline, name)
				says(t, err, "is damaged")
			}
			mustGet(t, online, name)
			mustGet(t, offline, name)
		})
	}
}

func TestDownloadContinues(t *testing.T) {
	for _, ignoresRange := range []bool{false, true} {
		s, h := start(t), hubOf(t)
		ctx, interrupt := context.WithCancel(t.Context())
		s.Meddle = func(w http.ResponseWriter, r *http.Request) bool {
			if !atStorage(s, r) || ctx.Err() != nil {
				if ignoresRange {
					r.Header.Del("Range")
				}
				return false
			}
			_, _ = w.Write(values[:3000])
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
			return true
		}
		h.Progress = func(done, _ int64) {
			if done == 3000 {
				interrupt()
			}
		}
		m, err := h.Open(ctx, name)
		check(t, err)
		if _, err := m.Weights(ctx); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if mustGet(t, h, name); !strings.Contains(s.Requests(), "bytes=3000-") {
			t.Error("the download began again")
		}
	}
}

func TestSecondDownloadWaits(t *testing.T) {
	s, first, second := start(t), hubOf(t), hubOf(t)
	arrived, waits, done := make(chan bool, 2), make(chan bool), make(chan error)
	s.Meddle = func(_ http.ResponseWriter, r *http.Request) bool {
		if atStorage(s, r) {
			arrived <- true
			<-waits
		}
		return false
	}
	go func() {
		_, err := get(t, first, name)
		done <- err
	}()
	<-arrived
	second.Note = func(string) { close(waits) }
	mustGet(t, second, name)
	if check(t, <-done); len(arrived) > 0 {
		t.Error("both downloaded the weights")
	}
}

func TestTokenStaysWithTheEndpoint(t *testing.T) {
	s := start(t)
	check(t, os.WriteFile(filepath.Join(os.Getenv("HF_HOME"), "token"), []byte("saved\r\n"), 0o600))
	s.Meddle = func(w http.ResponseWriter, r *http.Request) bool {
		if token := r.Header.Get("Authorization"); (token == "Bearer saved") == atStorage(s, r) {
			t.Errorf("%s got the token %q", r.URL, token)
		}
		if rest, ok := strings.CutPrefix(r.URL.Path, "/old/name"); ok {
			http.Redirect(w, r, "/"+name+rest, http.StatusTemporaryRedirect)
			return true
		}
		return false
	}
	mustGet(t, hubOf(t), "old/name")
	if t.Setenv("HF_TOKEN", "given"); hubOf(t).Token != "given" {
		t.Error("the file wins over HF_TOKEN")
	}
	endpoint := origin(&url.URL{Scheme: "https", Host: "hub.test"})
	for address, same := range map[string]bool{"https://HUB.test:443/a": true, "http://hub.test": false, "http://hub.test:443": false, "https://hub.test:8443": false, "https://cdn.hub.test": false} {
		u, err := url.Parse(address)
		if check(t, err); (origin(u) == endpoint) != same {
			t.Errorf("%s is the endpoint: %t", address, !same)
		}
	}
}

func TestRefusals(t *testing.T) {
	answer := func(status int, header ...string) func(*hubtest.Server, *Hub) {
		return func(s *hubtest.Server, _ *Hub) {
			s.Meddle = func(w http.ResponseWriter, _ *http.Request) bool {
				for pair := range slices.Chunk(header, 2) {
					w.Header().Set(pair[0], pair[1])
				}
				w.WriteHeader(status)
				return true
			}
		}
	}
	storage := func(do func(http.ResponseWriter, *http.Request)) func(*hubtest.Server, *Hub) {
		return func(s *hubtest.Server, _ *Hub) {
			s.Meddle = func(w http.ResponseWriter, r *http.Request) bool {
				if atStorage(s, r) {
					do(w, r)
				}
				return atStorage(s, r)
			}
		}
	}
	only := func(file string) func(*hubtest.Server, *Hub) {
		return func(s *hubtest.Server, _ *Hub) { s.Files = map[string][]byte{file: values} }
	}
	for _, c := range []struct {
		want    string
		prepare func(*hubtest.Server, *Hub)
	}{
		{"if it is private, set HF_TOKEN", func(s *hubtest.Server, _ *Hub) { s.Repository = "other/one" }},
		{"gated", answer(403, "X-Error-Code", "GatedRepo")},
		{"no such revision", answer(404, "X-Error-Code", "RevisionNotFound")},
		{"no such model", answer(404)},
		{"503", answer(503)},
		{"no valid commit", answer(200)},
		{"no valid commit", answer(200, "X-Repo-Commit", "../../../up", "ETag", tag)},
		{"not the published file", answer(200, "X-Repo-Commit", hubtest.Commit, "ETag", "../../../up")},
		{"limits downloads (402 Payment Required: 1 TB a month)", answer(402, "X-Error-Code", "EgressLimitReached", "X-Error-Message", "1 TB a month")},
		{"asks to wait 24h", answer(429, "Retry-After", "86400")},
		{"too many redirects", answer(302, "Location", "/again")},
		{"the limit is", answer(200, "X-Repo-Commit", hubtest.Commit, "ETag", tag, "X-Linked-Size", "999999999999")},
		{"several shards", only("model.safetensors.index.json")},
		{"has no model.safetensors and no pytorch_model.bin", only("model.onnx")},
		{"digest differs", storage(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(bytes.ToUpper(values)) })},
		{"no answer for 5ms", func(s *hubtest.Server, h *Hub) {
			storage(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })(s, h)
			h.Stall = 5 * time.Millisecond
		}},
		{"no answer for 30ms", func(s *hubtest.Server, h *Hub) {
			s.Meddle = func(_ http.ResponseWriter, r *http.Request) bool { <-r.Context().Done(); return true }
			h.Patience = 5 * time.Millisecond
		}},
		{"name another folder with HF_HUB_CACHE", func(_ *hubtest.Server, h *Hub) { check(t, os.WriteFile(h.Cache, nil, 0o644)) }},
	} {
		t.Run(c.want, func(t *testing.T) {
			s, h := start(t), hubOf(t)
			c.prepare(s, h)
			_, err := get(t, h, name)
			if says(t, err, c.want); isFile(cacheOf(h.Cache, name).blob(tag)) {
				t.Error("the cache has weights")
			}
		})
	}
}

func TestFullDisk(t *testing.T) {
	start(t)
	r := repository{Hub: hubOf(t), name: name}
	r.cache = cacheOf(r.Cache, name)
	errs := []error{r.download(t.Context(), r.fileOf(configFile, entry{tag: tag}, 1), entry{tag: tag, bytes: 1 << 62}, configFile)}
	if os.PathSeparator == '/' {
		errs = append(errs, &fs.PathError{Err: syscall.ENOSPC})
	}
	for _, err := range errs {
		if err = r.classify(t.Context(), safetensorsFile, err); !errors.Is(err, failure.ErrDiskFull) {
			t.Error(err)
		}
	}
}

func TestOnlyPickledWeights(t *testing.T) {
	s, h := start(t), hubOf(t)
	s.Files = map[string][]byte{"pytorch_model.bin": values}
	mustGet(t, h, name)
	h.Offline = true
	mustGet(t, h, name)
}

// TestPinnedDigestDecides: a server with other commits may send the weights, but no others.
func TestPinnedDigestDecides(t *testing.T) {
	pin := zoo.Pin{Repository: name, Commit: strings.Repeat("c", 40), SHA256: tag}
	defer func(all []zoo.Model) { zoo.All = all }(zoo.All)
	zoo.All = []zoo.Model{{Pretrained: pin}}
	s, h := start(t), hubOf(t)
	delete(s.Files, safetensorsFile)
	_, err := get(t, h, pin.Address())
	says(t, err, "does not find model.safetensors")

	s.Files[safetensorsFile] = []byte("others")
	_, err = get(t, h, pin.Address())
	says(t, err, "not the pinned file")

	s.Commit, s.Files[safetensorsFile] = strings.Repeat("d", 40), values
	mustGet(t, h, pin.Address())
	h.Offline = true
	mustGet(t, h, pin.Address())
}

// TestPinnedWeightsAreNeverMistyped: a mirror that lacks or refuses them is an outage.
func TestPinnedWeightsAreNeverMistyped(t *testing.T) {
	pin := zoo.Pin{Repository: name, Commit: hubtest.Commit, SHA256: tag}
	defer func(all []zoo.Model) { zoo.All = all }(zoo.All)
	zoo.All = []zoo.Model{{Pretrained: pin}}
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound} {
		s, h := start(t), hubOf(t)
		s.Meddle = func(w http.ResponseWriter, _ *http.Request) bool { w.WriteHeader(status); return true }
		_, err := get(t, h, pin.Address())
		if says(t, err, "HF_ENDPOINT"); !errors.Is(err, failure.ErrUnreachable) || !strings.Contains(err.Error(), fmt.Sprint(status)) {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestIsName(t *testing.T) {
	for _, name := range []string{"timm/resnet18.a1_in1k", "a/b@v1.0", "a/b@refs/pr/7", "a/b.pt@main"} {
		if !IsName(name) {
			t.Errorf("%s is a name", name)
		}
	}
	for _, name := range []string{"resnet18", "a/b/c", "./a", "../a", "/a/b", "a/b.pt", "a/B.SafeTensors", "a/b@", "a/b@../c", "a--b/c", `a\b`, "~/a", "a/b c", "a/b@c?d", "a/b\n"} {
		if IsName(name) {
			t.Errorf("%s is no name", name)
		}
	}
}

func TestNameIn(t *testing.T) {
	for address, want := range map[string]string{
		"hf-hub:a/b":    "a/b@main",
		"hf_hub:a/b@v1": "a/b@v1",
		"hf://a/b":      "a/b@main",
		"hf.co/a/b/":    "a/b@main",
		"https://huggingface.co/a/b.c?library=timm":                             "a/b.c@main",
		"https://huggingface.co/a/b/tree/refs%2Fpr%2F1":                         "a/b@refs/pr/1",
		"https://huggingface.co/a/b/resolve/v1/model.safetensors?download=true": "a/b@v1",
		"https://huggingface.co/a/b/resolve/v1/other.pt":                        "",
		"https://huggingface.co/datasets/a/b":                                   "",
		"https://example.org/a/b":                                               "",
		"hf-hub:../b":                                                           "",
	} {
		if got := NameIn(address); got != want && (want != "" || got != address) {
			t.Errorf("%s is %s, want %q", address, got, want)
		}
	}
}

// TestPinnedPreprocessingDecides: the config.json of a mirror, or of the cache, changes nothing.
func TestPinnedPreprocessingDecides(t *testing.T) {
	const withNames = `{"architecture": "resnet50", "label_names": ["a", "b"], "pretrained_cfg": {"input_size": [3, 8, 8]}}`
	defer func(all []zoo.Model) { zoo.All = all }(zoo.All)
	for _, commit := range []string{hubtest.Commit, strings.Repeat("c", 40)} {
		for _, files := range []map[string][]byte{{}, {configFile: []byte(withNames)}} {
			pin := zoo.Pin{Repository: name, Commit: commit, SHA256: tag, Input: "input.resize=64 input.fit=crop"}
			zoo.All = []zoo.Model{{Name: "net", Names: zoo.Names{Timm: "net"}, Pretrained: pin}}
			s, h := start(t), hubOf(t)
			s.Files, files[safetensorsFile] = files, values
			mustGet(t, h, name) // on a mirror with other commits, this puts config.json into the cache
			m, err := h.Open(t.Context(), pin.Address())
			check(t, err)
			config, err := m.Config(t.Context())
			check(t, err)
			_, err = m.Classes(t.Context(), 2)
			if config.Model != "net" || strings.Join(config.Input, " ") != pin.Input || m.Address != pin.Address() || !errors.Is(err, classnames.ErrNone) {
				t.Errorf("%s has %+v and the classes %v", m.Address, config, err)
			}
		}
	}
}

// TestPinsAreAsPublished compares each pin's preprocessing with the files of its commit.
func TestPinsAreAsPublished(t *testing.T) {
	skip.Long(t)
	skip.Offline(t)
	all := zoo.All
	defer func() { zoo.All = all }()
	zoo.All = slices.Clone(all)
	for i, known := range all {
		if zoo.All[i].Pretrained = (zoo.Pin{}); known.Pretrained == (zoo.Pin{}) { // so that the files are read
			continue
		}
		m, err := hubOf(t).Open(t.Context(), known.Pretrained.Address())
		check(t, err)
		config, err := m.Config(t.Context())
		check(t, err)
		_, err = m.Classes(t.Context(), classnames.Any)
		if config.Model != known.Name || !slices.Equal(config.Input, known.Pretrained.InputSettings()) || !errors.Is(err, classnames.ErrNone) {
			t.Errorf("%s is published with %+v and the classes %v", known.Name, config, err)
		}
	}
}
