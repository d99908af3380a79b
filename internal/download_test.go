package internal_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"convoy/internal/system/download"
)

func TestDownloadPauses(t *testing.T) {
	const doubled = "[1 2 4 8 8 8]"
	for _, c := range []struct {
		status int
		header http.Header
		want   string // seconds
	}{
		{503, nil, doubled},
		{404, nil, "[]"},
		{429, http.Header{"Retry-After": {"5"}}, "[6 6 6 8 8 8]"},
		{429, http.Header{"Retry-After": {"-5"}}, doubled},
		{429, http.Header{"Retry-After": {"86400"}}, "[]"},
		{429, http.Header{"Ratelimit": {`"api";r=9;t=7`, `"resolvers"; r=0; t=299`}}, "[300 300 300 300 300 300]"},
		{429, http.Header{"Ratelimit": {`"resolvers";r=10;t=299`}}, doubled},
		{503, http.Header{"Retry-After": {"Mon, 02 Jan 2006 15:04:25 GMT"}, "Date": {"Mon, 02 Jan 2006 15:04:05 GMT"}}, "[21 21 21 21 21 21]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := download.Refusal(&http.Response{StatusCode: c.status, Header: c.header, Request: httptest.NewRequest("GET", "/", nil)})
			var retries download.Retries
			var pauses []float64
			for last := time.Now(); retries.Wait(t.Context(), err); last = time.Now() {
				pauses = append(pauses, time.Since(last).Seconds())
			}
			if got := fmt.Sprint(pauses); got != c.want {
				t.Errorf("%d %v: pauses of %s s, want %s", c.status, c.header, got, c.want)
			}
		})
	}
}
