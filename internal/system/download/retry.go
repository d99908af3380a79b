package download

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"convoy/internal/system/sleep"
	"convoy/internal/text/printable"
)

const (
	// MaxTries is the number of attempts without progress before a request fails. It and the pauses
	// are those of huggingface_hub.
	MaxTries     = 7
	maxDoublings = 3
	// signedTries is for a refusal after a redirect. A signed address may have expired, and each
	// attempt gets a new one.
	signedTries = 3
	// maxWait is the longest wait that a server may ask for. Hugging Face's limits last five minutes.
	maxWait = 15 * time.Minute
)

// Failure is a request that failed on the network or with an error status.
type Failure struct {
	Err    error
	Host   string // that failed, after all redirects
	Status int    // 0 if the connection failed
	Header http.Header

	redirected bool
	wait       time.Duration // that the server asks for
}

func (f *Failure) Error() string { return f.Err.Error() }
func (f *Failure) Unwrap() error { return f.Err }

// Refusal describes an answer with an error status, with the server's own explanation.
func Refusal(r *http.Response) *Failure {
	f := &Failure{Host: r.Request.URL.Host, Status: r.StatusCode, Header: r.Header, redirected: r.Request.Response != nil}
	text := strings.TrimSpace(fmt.Sprint(r.StatusCode, " ", http.StatusText(r.StatusCode)))
	if message := cmp.Or(r.Header.Get("X-Error-Message"), r.Header.Get("X-Error-Code")); message != "" {
		text += ": " + printable.Text(fmt.Sprintf("%.300s", message))
	}
	if f.wait = waitOf(r); f.wait > 0 {
		text += fmt.Sprintf("; the server asks to wait %v", f.wait)
	}
	f.Err = errors.New(text)
	if r.StatusCode == http.StatusProxyAuthRequired { // to a request without TLS, which needs no tunnel
		f.Err = ProxyRefusal(r.StatusCode)
	}
	return f
}

// usedUp matches a limit without remaining requests in the header RateLimit, and the seconds until
// its reset.
var usedUp = regexp.MustCompile(`;\s*r\s*=\s*0\s*;\s*t\s*=\s*(\d+)`)

// waitOf returns the time that an answer asks to wait, or 0.
func waitOf(r *http.Response) time.Duration {
	after := r.Header.Get("Retry-After")
	if limit := usedUp.FindStringSubmatch(strings.Join(r.Header.Values("RateLimit"), ",")); limit != nil && r.StatusCode == http.StatusTooManyRequests {
		after = limit[1]
	}
	if seconds, err := strconv.ParseUint(after, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	then, err := http.ParseTime(after)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(r.Header.Get("Date")) // this machine's clock may differ
	if err != nil {
		now = time.Now()
	}
	return max(0, then.Sub(now).Round(time.Second))
}

// Transient reports whether a request with this status may succeed if it is repeated.
func Transient(status int) bool {
	return status >= 500 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

// NoConnection reports whether a request did not reach its host.
func NoConnection(err error) bool {
	op, is := errors.AsType[*net.OpError](err)
	return is && op.Op != "read" && op.Op != "write"
}

// tries returns how often a request that fails in this way is made.
func (f *Failure) tries() int {
	switch {
	case f.wait > maxWait, RefusedByProxy(f.Err), errors.As(f.Err, new(*tls.CertificateVerificationError)):
		return 1
	case f.Status == 0, Transient(f.Status):
		return MaxTries
	case f.redirected:
		return signedTries
	}
	return 1
}

// Retries paces the attempts of one request.
type Retries struct {
	Pause   time.Duration   // before the first retry, doubled before the next three; default 1 s
	Trouble func(why error) // receives the reason for each retry; may be nil
	failed  int
}

// Wait waits for the attempt after one that ended with err. It returns false if there is none: err
// is not a Failure that may pass, the attempts are used up, or ctx has ended.
func (r *Retries) Wait(ctx context.Context, err error) bool {
	f, is := errors.AsType[*Failure](err)
	if r.failed++; !is || r.failed >= f.tries() || ctx.Err() != nil {
		return false
	}
	if r.Trouble != nil {
		r.Trouble(fmt.Errorf("%s: %w", f.Host, err))
	}
	pause := cmp.Or(r.Pause, time.Second)
	return sleep.For(ctx, max(f.wait+pause, pause<<min(r.failed-1, maxDoublings)))
}
