package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"convoy/internal/system/download"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
)

// Hub is a server of repositories, and the cache for its files.
type Hub struct {
	Endpoint *url.URL
	Cache    string
	Token    string // is sent only to Endpoint's scheme, host and port
	Offline  bool

	Patience time.Duration // for an answer about a file; default 10 s
	Stall    time.Duration // see download.File
	Pause    time.Duration // before a retry; default 1 s

	Note     func(text string)
	Progress func(done, total int64) // of a file of weights; may be nil
}

// FromEnvironment returns the hub that huggingface_hub's variables describe. expand replaces ~
// and variables in a path.
func FromEnvironment(expand func(string) string) (h Hub, err error) {
	h.Endpoint, err = url.Parse(cmp.Or(strings.TrimSpace(os.Getenv("HF_ENDPOINT")), "https://huggingface.co"))
	if err != nil || h.Endpoint.Host == "" || h.Endpoint.Scheme != "https" && h.Endpoint.Scheme != "http" {
		return h, errors.New("HF_ENDPOINT is not an address such as https://huggingface.co: correct it, or unset it")
	}
	home := os.Getenv("HF_HOME")
	if caches := os.Getenv("XDG_CACHE_HOME"); home == "" && caches != "" {
		home = filepath.Join(caches, "huggingface")
	} else if user, err := os.UserHomeDir(); home == "" && err == nil {
		home = filepath.Join(user, ".cache", "huggingface") // on every system
	}
	inHome := func(name string) string {
		if home == "" {
			return ""
		}
		return filepath.Join(home, name)
	}
	if h.Cache = expand(cmp.Or(os.Getenv("HF_HUB_CACHE"), os.Getenv("HUGGINGFACE_HUB_CACHE"), inHome("hub"))); h.Cache == "" {
		return h, errors.New("there is no home folder for downloaded weights: name a folder with HF_HOME")
	}
	h.Offline = isTrue(cmp.Or(os.Getenv("HF_HUB_OFFLINE"), os.Getenv("TRANSFORMERS_OFFLINE")))
	h.Patience, h.Stall = seconds("HF_HUB_ETAG_TIMEOUT"), seconds("HF_HUB_DOWNLOAD_TIMEOUT")
	if isTrue(os.Getenv("HF_HUB_DISABLE_IMPLICIT_TOKEN")) {
		return h, nil
	}
	if h.Token = strings.TrimSpace(cmp.Or(os.Getenv("HF_TOKEN"), os.Getenv("HUGGING_FACE_HUB_TOKEN"))); h.Token == "" {
		saved, _ := os.ReadFile(expand(cmp.Or(os.Getenv("HF_TOKEN_PATH"), inHome("token")))) // most people have none
		h.Token = strings.TrimSpace(strings.TrimPrefix(string(saved), "\ufeff"))
	}
	if strings.ContainsFunc(h.Token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return h, errors.New("the token of Hugging Face has spaces or other invalid characters: correct HF_TOKEN, or the file token in HF_HOME")
	}
	return h, nil
}

func isTrue(value string) bool {
	return slices.Contains([]string{"1", "ON", "YES", "TRUE"}, strings.ToUpper(strings.TrimSpace(value)))
}

// seconds reads a time from a variable, up to a day. It returns 0 if there is none.
func seconds(variable string) time.Duration {
	s, err := strconv.ParseFloat(os.Getenv(variable), 64)
	if err != nil || !(s > 0) {
		return 0
	}
	return time.Duration(min(s, 24*3600) * float64(time.Second))
}

// RoundTrip adds the token to each request for the endpoint. Adding it only here keeps a redirect
// from leaking it to another host.
func (h *Hub) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Del("Referer") // it may be a signed address
	if h.Token != "" && origin(r.URL) == origin(h.Endpoint) {
		r.Header.Set("Authorization", "Bearer "+h.Token)
	}
	r.Close = true // leave no idle connection behind
	return http.DefaultTransport.RoundTrip(r)
}

func origin(u *url.URL) [3]string {
	return [3]string{u.Scheme, strings.ToLower(u.Hostname()), cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])}
}

// address returns the URL of a file.
func (h *Hub) address(repository, revision, file string) *url.URL {
	return h.Endpoint.JoinPath(repository, "resolve", url.PathEscape(revision), file)
}

// entry is the server's metadata for a file.
type entry struct {
	commit string
	tag    string // SHA-256 of a large file, git's SHA-1 of a small one
	bytes  int64  // 0 if it is unknown
}

var (
	commitPattern = regexp.MustCompile(`^[0-9a-f]{40}$`)
	tagPattern    = regexp.MustCompile(`^([0-9a-f]{40}|[0-9a-f]{64})$`)
)

// absence is the answer that a file, a revision or a repository does not exist.
type absence struct {
	error
	commit string // if the server says that this commit exists, and lacks only the file
}

func (absence) Is(target error) bool { return target == errAbsent }

// transient is an answer that may differ next time.
type transient struct{ error }

const (
	maxQuestions = 3
	maxRedirects = 10
)

// stat asks the server about a file. If there is no answer, the error is a failure.ErrUnreachable.
func (h *Hub) stat(ctx context.Context, u *url.URL) (e entry, err error) {
	if h.Offline {
		return e, failure.Unreachablef("HF_HUB_OFFLINE forbids downloads: unset it")
	}
	for try := 1; ; try++ {
		if e, err = h.head(ctx, u); !errors.As(err, &transient{}) {
			return e, err
		}
		if try == maxQuestions {
			return e, h.unreachable(err)
		}
		if !sleep.For(ctx, cmp.Or(h.Pause, time.Second)) {
			return e, ctx.Err()
		}
	}
}

func (h *Hub) unreachable(why error) error {
	return failure.Unreachablef("no download from %s (%w): check the network and try again; behind a firewall set HTTPS_PROXY, name a mirror with HF_ENDPOINT, or name a downloaded folder", h.Endpoint.Host, why)
}

// head follows redirects until an answer describes the file.
func (h *Hub) head(caller context.Context, u *url.URL) (e entry, err error) {
	patience := cmp.Or(h.Patience, 10*time.Second)
	ctx, cancel := context.WithTimeoutCause(caller, patience, fmt.Errorf("no answer for %v", patience))
	defer cancel()
	client := http.Client{Transport: h, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for range maxRedirects {
		request, err := http.NewRequestWithContext(ctx, http.MethodHead, u.String(), nil)
		if err != nil {
			return e, err
		}
		request.Header.Set("Accept-Encoding", "identity")
		request.Header.Set("User-Agent", "convoy")
		response, err := client.Do(request)
		if err != nil {
			return e, cmp.Or(caller.Err(), h.unreachable(cmp.Or(context.Cause(ctx), errors.Unwrap(err), err)))
		}
		_ = response.Body.Close() // the answer to HEAD has none
		if response.StatusCode >= http.StatusBadRequest {
			return e, h.refusal(response)
		}
		header := response.Header
		e.commit, e.tag = cmp.Or(e.commit, header.Get("X-Repo-Commit")), cmp.Or(e.tag, header.Get("X-Linked-Etag"))
		e.bytes, _ = strconv.ParseInt(header.Get("X-Linked-Size"), 10, 64) // 0 if there is none
		if response.StatusCode == http.StatusOK {
			e.tag, e.bytes = cmp.Or(e.tag, header.Get("ETag")), cmp.Or(e.bytes, response.ContentLength)
		} else if u, err = response.Location(); err == nil && (e.commit == "" || e.tag == "" || e.bytes == 0) {
			continue
		}
		e.tag, e.bytes = strings.Trim(strings.TrimPrefix(e.tag, "W/"), `"`), max(e.bytes, 0)
		if !commitPattern.MatchString(e.commit) || !tagPattern.MatchString(e.tag) { // both become paths
			return entry{}, h.unreachable(errors.New("its answer has no valid commit and digest, perhaps because your network requires a login"))
		}
		return e, nil
	}
	return e, h.unreachable(errors.New("too many redirects"))
}

// refusal explains an error status.
func (h *Hub) refusal(response *http.Response) error {
	code, commit := response.Header.Get("X-Error-Code"), response.Header.Get("X-Repo-Commit")
	status := fmt.Sprint(response.StatusCode, " ", http.StatusText(response.StatusCode))
	token := "set HF_TOKEN to a token that may read it"
	if h.Token != "" {
		token = "check that your token (HF_TOKEN, or the file token in HF_HOME) is valid and may read it"
	}
	switch {
	case download.Transient(response.StatusCode):
		return transient{errors.New(status)}
	case code == "GatedRepo":
		return fmt.Errorf("the repository is gated: accept its terms on its page at %s, and %s", h.Endpoint.Host, token)
	case code == "RevisionNotFound":
		return absence{error: errors.New("the repository has no such revision: name a branch, a tag or a commit after the @")}
	case code == "EntryNotFound" && commitPattern.MatchString(commit):
		return absence{errAbsent, commit}
	case response.StatusCode == http.StatusNotFound:
		return absence{error: fmt.Errorf("%s has no such model (%s): check its name", h.Endpoint.Host, status)}
	}
	return fmt.Errorf("%s has no such repository, or refuses it (%s): check its name; if it is private, %s", h.Endpoint.Host, status, token)
}
