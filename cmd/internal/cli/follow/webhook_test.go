//go:build long

package follow

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Answers of a receiver besides statuses.
const hangs, echoes = 0, 1

// receiver repeats its last answer.
type receiver struct {
	answers []int
	began   time.Time
	calls   []time.Duration
}

func (r *receiver) RoundTrip(request *http.Request) (*http.Response, error) {
	status := r.answers[min(len(r.calls), len(r.answers)-1)]
	r.calls = append(r.calls, time.Since(r.began))
	header := http.Header{"Location": {"/moved"}}
	switch status {
	case hangs:
		<-request.Context().Done()
		return nil, request.Context().Err()
	case echoes:
		return nil, fmt.Errorf("malformed HTTP response %q", request.URL)
	case http.StatusTooManyRequests:
		header.Set("Retry-After", "3600")
	}
	if _, password, _ := request.BasicAuth(); password != "SECRET" {
		status = http.StatusUnauthorized
	}
	return &http.Response{StatusCode: status, Header: header, Body: http.NoBody}, nil
}

func TestRetries(t *testing.T) {
	for _, c := range []struct {
		answers     []int
		calls, says string
	}{
		{[]int{204}, "[0s]", "<nil>"},
		{[]int{503, 429, 200}, "[0s 1s 4s]", "<nil>"},
		{[]int{500}, "[0s 1s 3s 6s]", "answers 500"},
		{[]int{404}, "[0s]", "answers 404"},
		{[]int{307}, "[0s]", "redirects are not followed"},
		{[]int{hangs}, "[0s 11s 23s 36s]", "does not answer"},
		{[]int{echoes}, "[0s 1s 3s 6s]", "no answer in HTTPS"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, err := newWebhookSender("https://me:SECRET@chat.invalid/SECRET?t=SECRET", nil)
			if err != nil {
				t.Fatal(err)
			}
			r := &receiver{answers: c.answers, began: time.Now()}
			s.transport = r
			says := fmt.Sprint(s.Send(t.Context(), "id", nil, webhookRetries{Attempts: 4, MaxPause: 3 * time.Second}))
			if fmt.Sprint(r.calls) != c.calls || !strings.Contains(says, c.says) || strings.Contains(says, "SECRET") {
				t.Errorf("%v: calls at %v, %s", c, r.calls, says)
			}
		})
	}
}

func TestBadSettings(t *testing.T) {
	for _, address := range []string{"h/SECRET", "ftp://h/SECRET", "http:///SECRET", "http://h:99999/SECRET", "http://me:SECRET/x@h", "http://h/SECRET%zz"} {
		if _, err := newWebhookSender(address, nil); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", address, err)
		}
	}
	for _, secret := range []string{"", "c2hvcnQ=", strings.Repeat("no base64!", 8)} {
		if _, err := parseWebhookSecret(secret); err == nil {
			t.Errorf("secret %q is accepted", secret)
		}
	}
}

// The Python package standardwebhooks gives this signature.
func TestSignature(t *testing.T) {
	secret, err := parseWebhookSecret("\ufeffwhsec_" + strings.Repeat("test", 8) + "\r\n")
	if got := sign(secret, "evt_1", "1700000000", []byte("{}")); err != nil || got != "v1,3Apc2DdjGCuBRkjxq4aPz3KjPfGIczikKF/7VLb18Ps=" {
		t.Error(got, err)
	}
}

func TestLiteral(t *testing.T) {
	if got := chatLiteral("`\n\n<!channel> @all & [a](b)"); got != "`' &lt;!channel&gt; @all &amp; [a](b)`" {
		t.Error(got)
	}
}
