package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"convoy/internal/system/bounded"
	"convoy/internal/system/download"
	"convoy/internal/system/failure"
)

// Hub is a server of repositories, and the cache for its files.
type Hub struct {
	Endpoint *url.URL
	Cache    string
	Token    string // is sent only to Endpoint's scheme, host and port
	Offline  bool
	Optional bool // the caller may do without the files, so a failure to connect is not retried

	Patience time.Duration // for the first answer about a file; default 10 s
	Stall    time.Duration // see download.File
	Pause    time.Duration // see download.Retries

	// FetchCommand fills the cache on another machine. The error for a file that cannot be downloaded advises it.
	FetchCommand string

	Note     func(text string)
	Progress func(done, total int64) // of a file of weights; may be nil

	reached    bool // the endpoint has answered
	staleToken bool // it has refused the token, and answered without it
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
		saved, _ := bounded.ReadFile(expand(cmp.Or(os.Getenv("HF_TOKEN_PATH"), inHome("token"))), bounded.Small) // most people have none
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
// from leaking it to another host. Hugging Face refuses an expired token even for public files, so
// a refused request is repeated without it.
func (h *Hub) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Del("Referer") // it may be a signed address
	r.Close = true          // leave no idle connection behind
	if h.Token == "" || origin(r.URL) != origin(h.Endpoint) {
		return download.Transport.RoundTrip(r)
	}
	signed := r.Clone(r.Context())
	signed.Header.Set("Authorization", "Bearer "+h.Token)
	refused, err := download.Transport.RoundTrip(signed)
	if err != nil || refused.StatusCode != http.StatusUnauthorized && refused.StatusCode != http.StatusForbidden {
		return refused, err
	}
	_ = refused.Body.Close() // only its header is used
	refused.Body = http.NoBody
	response, err := download.Transport.RoundTrip(r)
	switch {
	case err != nil, h.staleToken, download.Transient(response.StatusCode):
	case response.StatusCode < http.StatusBadRequest, response.Header.Get("X-Error-Code") == "EntryNotFound":
		h.staleToken = true
		h.Note(fmt.Sprintf("%s refuses %s: public files are downloaded without it", h.Endpoint.Host, yourToken))
	default:
		_ = response.Body.Close() // the first refusal says more
		return refused, nil
	}
	return response, err
}

const yourToken = "your token (HF_TOKEN, or the file token in HF_HOME)"

func origin(u *url.URL) [3]string {
	return [3]string{u.Scheme, strings.ToLower(u.Hostname()), cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])}
}

// address returns the URL of a file.
func (h *Hub) address(repository, revision, file string) *url.URL {
	return h.Endpoint.JoinPath(repository, "resolve", url.PathEscape(revision), file)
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

func (a absence) Unwrap() error { return a.error }

const (
	maxRedirects = 10
	// morePatience multiplies Hub.Patience in retries. A mirror may fetch a file before it answers.
	morePatience = 6
)

// stat asks the server about a file, and with insist repeats a request that may succeed later. If
// there is no answer, the error is a failure.ErrUnreachable.
func (h *Hub) stat(ctx context.Context, u *url.URL, insist bool) (entry, error) {
	if h.Offline {
		return entry{}, failure.Unreachablef("HF_HUB_OFFLINE forbids downloads: unset it")
	}
	patience := cmp.Or(h.Patience, 10*time.Second)
	retries := download.Retries{Pause: h.Pause, Trouble: h.trouble}
	e, err := h.head(ctx, u, patience)
	for insist && !h.cutOff(err) && retries.Wait(ctx, err) {
		e, err = h.head(ctx, u, morePatience*patience)
	}
	if err != nil {
		return entry{}, cmp.Or(ctx.Err(), h.advise(err))
	}
	return e, nil
}

// cutOff reports whether a retry would only delay the error, as on a machine without a network.
func (h *Hub) cutOff(err error) bool {
	lookup, is := errors.AsType[*net.DNSError](err)
	return !h.reached && (is && !lookup.IsTimeout || h.Optional && download.NoConnection(err))
}

func (h *Hub) trouble(why error) { h.Note(why.Error() + ": trying again") }

// head follows redirects until an answer describes the file.
func (h *Hub) head(ctx context.Context, u *url.URL, patience time.Duration) (e entry, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("no answer for %v", patience))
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
			return e, &download.Failure{Host: u.Host, Err: cmp.Or(context.Cause(ctx), errors.Unwrap(err), err)}
		}
		_ = response.Body.Close() // the answer to HEAD has none
		h.reached = true
		if response.StatusCode >= http.StatusBadRequest {
			return e, download.Refusal(response)
		}
		e.learn(response)
		// The address of a storage host may be signed only for GET.
		if u, err = response.Location(); err == nil && response.StatusCode != http.StatusOK &&
			(e.commit == "" || e.tag == "" || e.bytes == 0 && origin(u) == origin(h.Endpoint)) {
			continue
		}
		if !commitPattern.MatchString(e.commit) { // it becomes a path
			return e, errors.New("its answer has no valid commit, perhaps because your network requires a login")
		}
		return e, nil
	}
	return e, errors.New("too many redirects")
}

func (h *Hub) unreachable(host string, why error) error {
	return failure.Unreachablef("no download from %s (%w): %s; or name a mirror with HF_ENDPOINT", host, why, download.NetworkRemedy(why, h.Endpoint.Scheme))
}

// advise gives the error of a request its kind and its remedy.
func (h *Hub) advise(err error) error {
	f, is := errors.AsType[*download.Failure](err)
	if !is {
		return h.unreachable(h.Endpoint.Host, err)
	}
	code, commit := f.Header.Get("X-Error-Code"), f.Header.Get("X-Repo-Commit")
	token, higher := "set HF_TOKEN to a token that may read it", ", or set HF_TOKEN to a valid token for a higher limit"
	if h.Token != "" {
		token = "check that " + yourToken + " is valid and may read it"
	}
	if h.Token != "" && !h.staleToken {
		higher = ""
	}
	switch {
	case f.Status == http.StatusTooManyRequests, f.Status == http.StatusPaymentRequired, code == "EgressLimitReached":
		return failure.Unreachablef("%s limits downloads (%w): try again later%s", f.Host, err, higher)
	case download.Transient(f.Status):
		return failure.Unreachablef("%s has a problem (%w): try again later, or name a mirror with HF_ENDPOINT", f.Host, err)
	case code == "GatedRepo":
		return fmt.Errorf("the repository is gated (%w): accept its terms on its page at %s, and %s", err, f.Host, token)
	case code == "RevisionNotFound":
		return absence{error: errors.New("the repository has no such revision: name a branch, a tag or a commit after the @")}
	case code == "EntryNotFound" && commitPattern.MatchString(commit):
		return absence{errAbsent, commit}
	case f.Status == http.StatusNotFound:
		return absence{error: fmt.Errorf("%s has no such model (%w): check its name", f.Host, err)}
	case f.Status != http.StatusUnauthorized && f.Status != http.StatusForbidden, f.Host != h.Endpoint.Host && code == "":
		return h.unreachable(f.Host, err)
	}
	return fmt.Errorf("%s has no such repository, or refuses it (%w): check its name; if it is private, %s", f.Host, err, token)
}
