package objects

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"convoy/internal/system/failure"
	"convoy/internal/test/s3test"
)

var top = Address{Bucket: s3test.Bucket}

func connect(t *testing.T, c Config) *Client {
	t.Helper()
	client, err := New(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func wantContent(t *testing.T, c *Client, key, want string) {
	t.Helper()
	if got, err := c.Read(t.Context(), top.Join(key), 100); err != nil || string(got) != want {
		t.Errorf("%q has %q, %v; want %q", key, got, err, want)
	}
}

func wantError(t *testing.T, err, kind error, words string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), words) {
		t.Fatalf("got %v, want %q with %q", err, kind, words)
	}
	for _, secret := range []string{s3test.AccessKey, s3test.SecretKey, "hunter2", "Signature="} {
		if strings.Contains(err.Error(), secret) {
			t.Errorf("%q shows %s", err, secret)
		}
	}
}

func TestParse(t *testing.T) {
	for s, want := range map[string]Address{
		"s3://b": {"b", ""}, "S3://b/": {"b", ""}, "s3://b/x/y//": {"b", "x/y"}, "s3://b//x/../%20?#": {"b", "/x/../%20?#"},
	} {
		if got, err := Parse(s); got != want || err != nil {
			t.Errorf("%s: %v, %v", s, got, err)
		}
	}
	for _, s := range []string{"s3://", "s3:///x", "s3:/b", "s3://a b", "s3://me:hunter2@b/x", "s3://me:hunter2/x@b", "s3://host:9000/b"} {
		_, err := Parse(s)
		wantError(t, err, failure.ErrUsage, "s3://bucket/prefix")
	}
}

func TestListHasAllPagesAndOnlyItsFolder(t *testing.T) {
	s := s3test.Start(t)
	for i := range 2001 {
		s.Put(fmt.Sprintf("a/%04d", i), []byte("x"))
	}
	s.Put("ab/0", nil)
	all, err := connect(t, Config{}).List(t.Context(), top.Join("a"))
	if err != nil || len(all) != 2001 || all[2000].Key != "a/2000" || all[0].Size != 1 || all[0].ETag == "" {
		t.Fatalf("%d objects, %v", len(all), err)
	}
}

func TestOddKeys(t *testing.T) {
	s3test.Start(t)
	c := connect(t, Config{})
	keys := []string{"a b+c%20?#&.png", "größe/猫.png"}
	for _, key := range keys {
		if err := c.Put(t.Context(), top.Join(key), []byte(key)); err != nil {
			t.Fatal(err)
		}
		wantContent(t, c, key, key)
	}
	if all, err := c.List(t.Context(), top); err != nil || len(all) != 2 || all[0].Key != keys[0] || all[1].Key != keys[1] {
		t.Errorf("%v, %v", all, err)
	}
}

func TestReadAtKeepsToOneVersion(t *testing.T) {
	s := s3test.Start(t)
	s.Put("x", []byte("0123456789"))
	c, p := connect(t, Config{}), make([]byte, 3)
	o, err := c.Stat(t.Context(), top.Join("x"))
	if err == nil {
		_, err = c.ReadAt(t.Context(), o, p, 7)
	}
	if err != nil || o.Size != 10 || string(p) != "789" {
		t.Fatalf("%v: %q, %v", o, p, err)
	}
	readAt := func(offset int64) error {
		_, err := c.ReadAt(t.Context(), o, p, offset)
		return err
	}
	wantError(t, readAt(8), ErrChanged, "s3://sets/x")
	wantError(t, readAt(20), ErrChanged, "s3://sets/x")
	s.Put("x", []byte("abcdefghij"))
	wantError(t, readAt(0), ErrChanged, "changed while it was in use")
	_, err = c.Read(t.Context(), o.Address, 9)
	wantError(t, err, ErrRefused, "more than the 9 bytes")
}

func TestErrorsNameCauseAndRemedy(t *testing.T) {
	s := s3test.Start(t)
	read := func(at Address) error {
		_, err := connect(t, Config{Patience: time.Millisecond}).Stat(t.Context(), at)
		return err
	}
	wantError(t, read(Address{"other", "x"}), ErrNoBucket, `no bucket "other"`)
	wantError(t, read(top.Join("x")), ErrNoObject, "s3://sets/x")
	t.Setenv("AWS_ACCESS_KEY_ID", "hunter2")
	wantError(t, read(top.Join("x")), ErrCredentials, "rejects the credentials")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	wantError(t, read(top.Join("x")), ErrCredentials, "none were found")
	endpoint := os.Getenv("AWS_ENDPOINT_URL")
	t.Setenv("AWS_ENDPOINT_URL_S3", strings.Replace(endpoint, "http", "https", 1))
	wantError(t, read(top.Join("x")), ErrRefused, "does not use TLS")
	s.Stop()
	wantError(t, read(top.Join("x")), ErrUnreachable, "AWS_ENDPOINT_URL")

	t.Setenv("AWS_ENDPOINT_URL_S3", strings.Replace(endpoint, "//", "//me:hunter2@", 1))
	_, err := New(t.Context(), Config{})
	wantError(t, err, failure.ErrUsage, "https://host[:port]")
	t.Setenv("AWS_PROFILE", "lab")
	_, err = New(t.Context(), Config{})
	wantError(t, err, failure.ErrUsage, `no AWS profile "lab"`)
}

func TestProfileAndRegionOfTheBucket(t *testing.T) {
	s := s3test.Start(t)
	s.Put("x", []byte("far"))
	profile := fmt.Sprintf("[profile lab]\naws_access_key_id = %s\naws_secret_access_key = %s\n", s3test.AccessKey, s3test.SecretKey)
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_PROFILE", "lab")
	s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		wrong := !strings.Contains(r.Header.Get("Authorization"), "/eu-west-3/")
		if wrong {
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-3")
			s3test.Refuse(w, r, http.StatusMovedPermanently, "PermanentRedirect")
		}
		return wrong
	})
	wantContent(t, connect(t, Config{}), "x", "far")
}

func TestRequestsOutlastTrouble(t *testing.T) {
	s := s3test.Start(t)
	s.Put("x", []byte("whole"))
	c := connect(t, Config{Stall: time.Second, Trouble: func(error) { s.Restart() }})
	var requests atomic.Int32
	s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		switch requests.Add(1) {
		case 1:
			s3test.Refuse(w, r, http.StatusServiceUnavailable, "SlowDown")
		case 2:
			w.Header().Set("Content-Length", "5") // and no body
		case 3:
			<-r.Context().Done()
		default:
			return false
		}
		return true
	})
	wantContent(t, c, "x", "whole")
	s.Stop()
	wantContent(t, c, "x", "whole")
}
