package objects

import (
	"crypto/sha1"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"convoy/internal/test/s3test"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, format string, args ...any) {
	t.Helper()
	if err := os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600); err != nil {
		t.Error(err)
	}
}

// sessions is a server that accepts only the newest session, and all sources of its credentials.
type sessions struct {
	*s3test.Server
	t           *testing.T
	home        string
	token       atomic.Int32
	status      int
	code        string // "" for an answer without a body
	asked, bare atomic.Int32
	down        atomic.Bool // the services that give credentials
}

const (
	keysInFile    = "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\naws_session_token = %d\n"
	keysAsJSON    = `{"Version": 1, "AccessKeyId": %q, "SecretAccessKey": %q, "SessionToken": "%[3]d", "Token": "%[3]d", "Expiration": %q}`
	keysOfSSO     = `{"roleCredentials": {"accessKeyId": %q, "secretAccessKey": %q, "sessionToken": "%d", "expiration": %d}}`
	keysOfSTS     = `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><SessionToken>%d</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`
	role          = "arn:aws:iam::123456789012:role/reader"
	startOfSignOn = "https://sso.invalid/start"
)

func startSessions(t *testing.T, source string) *sessions {
	s := &sessions{Server: s3test.Start(t), t: t, home: t.TempDir(), status: http.StatusBadRequest, code: "ExpiredToken"}
	s.Put("x", []byte("kept"))
	s.Meddle(s.check)
	services := httptest.NewServer(http.HandlerFunc(s.issue))
	t.Cleanup(services.Close)
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "", "HOME": s.home, "USERPROFILE": s.home, "AWS_CONFIG_FILE": s.at("config"),
		"AWS_ENDPOINT_URL_STS": services.URL, "AWS_ENDPOINT_URL_SSO": services.URL,
	} {
		t.Setenv(name, value)
	}
	switch source {
	case "file":
		t.Setenv("AWS_SHARED_CREDENTIALS_FILE", s.at("keys"))
	case "process":
		if runtime.GOOS == "windows" {
			t.Skip("needs cat")
		}
		write(t, s.at("config"), "[default]\ncredential_process = echo >> '%s' && cat '%s'\n", s.at("calls"), s.at("keys.json"))
	case "role":
		write(t, s.at("config"), "[default]\nrole_arn = %s\nsource_profile = base\n[profile base]\naws_access_key_id = a\naws_secret_access_key = b\n", role)
	case "web identity":
		write(t, s.at("token"), "hunter2")
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", s.at("token"))
		t.Setenv("AWS_ROLE_ARN", role)
	case "login":
		must(t, os.MkdirAll(s.at(".aws/sso/cache"), 0o700))
		write(t, s.at(fmt.Sprintf(".aws/sso/cache/%x.json", sha1.Sum([]byte(startOfSignOn)))), `{"accessToken": "hunter2", "expiresAt": "2999-01-01T00:00:00Z"}`)
		write(t, s.at("config"), "[default]\nsso_start_url = %s\nsso_region = us-east-1\nsso_account_id = 123456789012\nsso_role_name = reader\n", startOfSignOn)
	case "container":
		t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", services.URL+"/container")
	}
	s.renew(time.Hour)
	return s
}

func (s *sessions) at(name string) string { return filepath.Join(s.home, name) }

// renew ends the session, and gives all sources a new one.
func (s *sessions) renew(life time.Duration) {
	token := s.token.Add(1)
	write(s.t, s.at("keys"), keysInFile, s3test.AccessKey, s3test.SecretKey, token)
	write(s.t, s.at("keys.json"), keysAsJSON, s3test.AccessKey, s3test.SecretKey, token, time.Now().Add(life).Format(time.RFC3339))
	s.down.Store(false)
}

// fail ends the session, and breaks all sources.
func (s *sessions) fail() {
	s.token.Add(1)
	write(s.t, s.at("keys"), "")
	write(s.t, s.at("keys.json"), "hunter2")
	s.down.Store(true)
}

func (s *sessions) check(w http.ResponseWriter, r *http.Request) bool {
	switch token := r.Header.Get("X-Amz-Security-Token"); {
	case token == "":
		s.bare.Add(1)
		return false
	case token == strconv.Itoa(int(s.token.Load())):
		return false
	case s.code == "":
		w.WriteHeader(s.status)
	default:
		s3test.Refuse(w, r, s.status, s.code)
	}
	return true
}

func (s *sessions) issue(w http.ResponseWriter, r *http.Request) {
	s.asked.Add(1)
	end, token := time.Now().Add(time.Hour).UTC(), s.token.Load()
	var answer string
	switch action := r.FormValue("Action"); {
	case s.down.Load():
		w.WriteHeader(http.StatusForbidden)
	case action != "":
		answer = fmt.Sprintf(keysOfSTS, action, s3test.AccessKey, s3test.SecretKey, token, end.Format(time.RFC3339))
	case r.URL.Path == "/container":
		answer = fmt.Sprintf(keysAsJSON, s3test.AccessKey, s3test.SecretKey, token, end.Format(time.RFC3339))
	default:
		answer = fmt.Sprintf(keysOfSSO, s3test.AccessKey, s3test.SecretKey, token, end.UnixMilli())
	}
	_, _ = fmt.Fprint(w, answer) // the client may be gone
}

// useAll makes each kind of request, and calls before first.
func useAll(t *testing.T, c *Client, before func()) {
	t.Helper()
	ctx, at := t.Context(), top.Join("new/a b")
	before()
	must(t, c.Put(ctx, at, []byte("written")))
	before()
	all, err := c.List(ctx, top.Join("new"))
	if err != nil || len(all) != 1 {
		t.Fatalf("listed %v, %v", all, err)
	}
	before()
	if o, err := c.Stat(ctx, at); err != nil || o.Size != 7 {
		t.Fatalf("found %v, %v", o, err)
	}
	before()
	p := make([]byte, 7)
	if _, err := c.ReadAt(ctx, all[0], p, 0); err != nil || string(p) != "written" {
		t.Fatalf("read %q, %v", p, err)
	}
	before()
	wantContent(t, c, at.Key, "written")
	before()
	must(t, c.Delete(ctx, at))
}

func TestEverySourceIsRenewed(t *testing.T) {
	for source, remedy := range map[string]string{
		"file": "write new keys", "process": "run that program", "role": "role_arn", "web identity": "AWS_WEB_IDENTITY_TOKEN_FILE",
		"login": "log in again", "container": "the container's role",
	} {
		t.Run(source, func(t *testing.T) {
			s, c := startSessions(t, source), connect(t, Config{Renewal: time.Nanosecond})
			useAll(t, c, func() { s.renew(time.Hour) })
			s.fail()
			_, err := c.List(t.Context(), top)
			wantError(t, err, ErrCredentials, "have expired (ExpiredToken), and ")
			wantError(t, err, ErrCredentials, remedy)
			if n := s.bare.Load(); n > 0 {
				t.Errorf("%d anonymous requests", n)
			}
		})
	}
}

func TestEveryWayToSayExpired(t *testing.T) {
	for _, a := range []answer{
		{status: 400, code: "TokenRefreshRequired"},
		{status: 400, code: "InvalidToken"},
		{status: 403, code: "InvalidAccessKeyId"},
		{status: 403, code: "SecurityTokenExpired"},
		{status: 403, code: "AccessDenied"},
		{status: 400},
		{status: 401},
		{status: 403},
	} {
		s := startSessions(t, "file")
		s.status, s.code = a.status, a.code
		useAll(t, connect(t, Config{}), func() { s.renew(time.Hour) })
	}
}

func TestRequestsWaitForALateSource(t *testing.T) {
	for _, code := range []string{"ExpiredToken", "InvalidAccessKeyId"} {
		s := startSessions(t, "file")
		s.code = code
		c := connect(t, Config{Patience: time.Nanosecond})
		wantContent(t, c, "x", "kept")
		s.token.Add(1)
		_, err := c.List(t.Context(), top)
		wantError(t, err, ErrUnreachable, "write new keys to that file") // the caller may wait

		c.config.Patience = time.Minute
		var refusals atomic.Int32
		s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
			refused := s.check(w, r)
			if refused && refusals.Add(1) == 2 {
				s.renew(time.Hour)
				c.keys.lock.Lock()
				defer c.keys.lock.Unlock()
				c.keys.stale = c.keys.stale.Add(-renewPause)
			}
			return refused
		})
		wantContent(t, c, "x", "kept")
	}
}

// The AWS CLI writes one key at a time.
func TestHalfWrittenKeysAreNotFinal(t *testing.T) {
	s, c := startSessions(t, "file"), connect(t, Config{Patience: time.Nanosecond})
	wantContent(t, c, "x", "kept")
	write(t, s.at("keys"), keysInFile, s3test.AccessKey, "hunter2", s.token.Add(1))
	_, err := c.List(t.Context(), top)
	wantError(t, err, ErrUnreachable, "SignatureDoesNotMatch")
	s.renew(time.Hour)
	c.keys.stale = c.keys.stale.Add(-renewPause)
	wantContent(t, c, "x", "kept")
}

func TestOneFailureAtTheStartIsNotAnonymous(t *testing.T) {
	s := startSessions(t, "process")
	write(t, s.at("config"), "[default]\ncredential_process = ! mkdir '%s' 2>/dev/null && cat '%s'\n", s.at("once"), s.at("keys.json"))
	wantContent(t, connect(t, Config{}), "x", "kept")
	if n := s.bare.Load(); n > 0 {
		t.Errorf("%d anonymous requests", n)
	}
}

func TestAFailureBetweenClientsIsNotAnonymous(t *testing.T) {
	s := startSessions(t, "container")
	wantContent(t, connect(t, Config{}), "x", "kept")
	s.down.Store(true)
	wantContent(t, connect(t, Config{}), "x", "kept")
}

func TestLackOfRightsDoesNotFloodTheSource(t *testing.T) {
	s, c := startSessions(t, "container"), connect(t, Config{})
	s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		s.token.Add(1)
		s3test.Refuse(w, r, http.StatusForbidden, "AccessDenied")
		return true
	})
	begin := time.Now()
	for range 10 {
		_, err := c.List(t.Context(), top)
		wantError(t, err, ErrCredentials, "may not list this")
	}
	if n, most := s.asked.Load(), 2+int32(time.Since(begin)/trialTime); n > most {
		t.Errorf("the source was asked %d times, want at most %d", n, most)
	}
}

func TestRenewalComesBeforeTheEnd(t *testing.T) {
	for life, due := range map[time.Duration]time.Duration{time.Hour: 55 * time.Minute, 4 * time.Second: 2 * time.Second} {
		s := startSessions(t, "process")
		synctest.Test(t, func(t *testing.T) {
			var k keyring
			after := func(pause time.Duration, token string, calls int) {
				t.Helper()
				time.Sleep(pause)
				held, err := k.current(t.Context())
				must(t, err)
				synctest.Wait()
				if log, _ := os.ReadFile(s.at("calls")); held.keys.SessionToken != token || len(log) != calls {
					t.Fatalf("life %v: session %q after %d calls, want %q after %d", life, held.keys.SessionToken, len(log), token, calls)
				}
			}
			s.renew(life)
			after(0, "2", 1)
			after(due-time.Second, "2", 1)
			s.fail()
			after(time.Second, "2", 2) // the renewal fails, and the old credentials stay
			after(0, "2", 2)
			s.renew(life)
			after((life-due)/2, "2", 3) // the request does not wait
			after(0, "4", 3)
			time.Sleep(2 * life)
			s.renew(life)
			after(0, "5", 4) // after the end it does
		})
	}
}

func TestExpiredVariablesAreFinal(t *testing.T) {
	startSessions(t, "file")
	t.Setenv("AWS_ACCESS_KEY_ID", s3test.AccessKey)
	t.Setenv("AWS_SESSION_TOKEN", "hunter2")
	_, err := connect(t, Config{Patience: time.Nanosecond}).List(t.Context(), top)
	wantError(t, err, ErrCredentials, "AWS_SESSION_TOKEN again, or unset them")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	wantContent(t, connect(t, Config{}), "x", "kept")
}

func TestPublicBuckets(t *testing.T) {
	s := startSessions(t, "container")
	s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		public := r.Header.Get("Authorization") == "" && strings.HasSuffix(r.URL.Path, "/public")
		if public {
			_, _ = fmt.Fprint(w, "open") // the client checks it
		}
		return public
	})
	s.fail()
	c := connect(t, Config{Renewal: time.Nanosecond})
	wantContent(t, c, "public", "open")
	_, err := c.List(t.Context(), top)
	wantError(t, err, ErrCredentials, "wants credentials, and the container's credentials endpoint gives no credentials")

	t.Setenv("AWS_ACCESS_KEY_ID", "hunter2")
	_, err = connect(t, Config{}).Stat(t.Context(), top.Join("public"))
	wantError(t, err, ErrCredentials, "AWS_NO_SIGN_REQUEST=yes")
	t.Setenv("AWS_NO_SIGN_REQUEST", "YES")
	c = connect(t, Config{})
	wantContent(t, c, "public", "open")
	_, err = c.List(t.Context(), top)
	wantError(t, err, ErrCredentials, "AWS_NO_SIGN_REQUEST turns them off")
	t.Setenv("AWS_NO_SIGN_REQUEST", "perhaps")
	if _, err = New(t.Context(), Config{}); err == nil || !strings.Contains(err.Error(), "yes or no") {
		t.Errorf("got %v", err)
	}
}
