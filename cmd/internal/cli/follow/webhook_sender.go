package follow

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"convoy/internal/system/download"
	"convoy/internal/system/sleep"
)

// This file posts JSON to one address, with the headers and the signature of Standard
// Webhooks. The address may contain a token, so errors name at most its host.

const (
	attemptLimit = 10 * time.Second
	minSecret    = 24 // bytes
)

// webhookSender posts to one address.
type webhookSender struct {
	url       *url.URL
	secret    []byte
	transport http.RoundTripper // unlike a client, it follows no redirect and quotes no URL
}

// parseWebhookSecret reads base64, with or without "whsec_" in front.
func parseWebhookSecret(text string) ([]byte, error) {
	text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff"))
	secret, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(text, "whsec_"), "="))
	if err != nil || len(secret) < minSecret {
		return nil, fmt.Errorf("want at least %d bytes in base64: make a secret with `openssl rand -base64 32`", minSecret)
	}
	return secret, nil
}

// newWebhookSender checks the address. Without a secret, calls are not signed.
func newWebhookSender(address string, secret []byte) (*webhookSender, error) {
	u, err := url.Parse(strings.TrimSpace(address))
	if err == nil && u.Port() != "" {
		_, err = strconv.ParseUint(u.Port(), 10, 16)
	}
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("want a URL such as https://chat.example.org/hooks/TOKEN")
	}
	return &webhookSender{u, secret, &http.Transport{
		Proxy: http.ProxyFromEnvironment, OnProxyConnectResponse: download.CheckTunnel, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
	}}, nil
}

// webhookRetries says how long Send tries. The pauses begin at a second and double.
type webhookRetries struct {
	Attempts int
	MaxPause time.Duration // also bounds the receiver's Retry-After
	Failed   func(error)   // is told of each attempt that will be repeated; may be nil
}

// Send posts body until the receiver accepts or rejects it, or the attempts are used up.
func (s *webhookSender) Send(ctx context.Context, id string, body []byte, r webhookRetries) error {
	for attempt, pause := 1, time.Second; ; attempt, pause = attempt+1, min(2*pause, r.MaxPause) {
		err := s.post(ctx, id, body)
		var answer refusal
		isFinal := errors.As(err, &answer) && answer.final() || download.RefusedByProxy(err)
		if err == nil || attempt >= r.Attempts || ctx.Err() != nil || isFinal {
			return err
		}
		if r.Failed != nil {
			r.Failed(err)
		}
		if !sleep.For(ctx, min(max(pause, answer.retryAfter), r.MaxPause)) {
			return err
		}
	}
}

func (s *webhookSender) post(ctx context.Context, id string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, attemptLimit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url.String(), bytes.NewReader(body))
	if err != nil {
		return s.unreachable(err)
	}
	now := strconv.FormatInt(time.Now().Unix(), 10)
	request.Header = http.Header{"Content-Type": {"application/json"}, "User-Agent": {"convoy"}, "Webhook-Id": {id}, "Webhook-Timestamp": {now}}
	if s.secret != nil {
		request.Header.Set("Webhook-Signature", sign(s.secret, id, now, body))
	}
	if user := s.url.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	answer, err := s.transport.RoundTrip(request)
	if err != nil {
		return s.unreachable(err)
	}
	_ = answer.Body.Close() // only the status counts
	if answer.StatusCode/100 == 2 {
		return nil
	}
	if answer.StatusCode == http.StatusProxyAuthRequired { // to a request without TLS, which needs no tunnel
		return s.unreachable(download.ProxyRefusal(answer.StatusCode))
	}
	seconds, _ := strconv.ParseUint(answer.Header.Get("Retry-After"), 10, 16) // 0 without a number
	return refusal{s.url.Host, answer.StatusCode, time.Duration(seconds) * time.Second}
}

func sign(secret []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write(append([]byte(id+"."+timestamp+"."), body...)) // a hash never fails
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// unreachable passes on only errors that cannot quote the request.
func (s *webhookSender) unreachable(err error) error {
	var network *net.OpError
	switch remedy := download.Remedy(err, s.url.Scheme); {
	case errors.Is(err, context.Canceled):
		return context.Canceled
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s does not answer within %v: check the receiver", s.url.Host, attemptLimit)
	case remedy != "": // the error is about a certificate or the proxy
		return fmt.Errorf("%s: %w: %s", s.url.Host, err, remedy)
	case errors.As(err, &network):
		return fmt.Errorf("%w: check the URL and the receiver", network)
	}
	return fmt.Errorf("%s gives no answer in %s: check the URL and the receiver", s.url.Host, strings.ToUpper(s.url.Scheme))
}

// refusal is an answer other than 2xx.
type refusal struct {
	host       string
	status     int
	retryAfter time.Duration
}

func (r refusal) final() bool {
	return r.status < 500 && r.status != http.StatusRequestTimeout && r.status != http.StatusTooManyRequests
}

func (r refusal) Error() string {
	advice := "check the URL and the receiver"
	if r.status/100 == 3 {
		advice = "redirects are not followed, so give the final URL"
	}
	return fmt.Sprintf("%s answers %d %s: %s", r.host, r.status, http.StatusText(r.status), advice)
}

// chatLiteral returns one line of text as code in Slack and Mattermost, where it can neither mention
// people nor hide a link.
func chatLiteral(text string) string {
	return "`" + strings.NewReplacer("`", "'", "&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(strings.Join(strings.Fields(text), " ")) + "`"
}
