package objects

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"convoy/internal/test/s3test"
)

func TestSignaturesSurviveFrontEnds(t *testing.T) {
	s := s3test.Start(t)
	s.Meddle(func(_ http.ResponseWriter, r *http.Request) bool {
		r.Header.Set("Accept-Encoding", r.Header.Get("Accept-Encoding")+",gzip(gfe)")
		for _, name := range []string{"Range", "If-Match", "Content-Type", "Amz-Sdk-Request", "Amz-Sdk-Invocation-Id"} {
			r.Header.Del(name)
		}
		if length := r.Header.Get("Content-Length"); length != "" {
			r.Header.Set("Content-Length", "0"+length)
		}
		if r.URL.Query().Has("x-id") {
			t.Error("the request has an x-id")
		}
		return false
	})
	useAll(t, connect(t, Config{}), func() {})

	s.Meddle(func(_ http.ResponseWriter, r *http.Request) bool {
		r.Host = "behind.invalid"
		return false
	})
	_, err := connect(t, Config{}).List(t.Context(), top)
	wantError(t, err, ErrCredentials, "no proxy changes the host's name")
}

func TestAddressingStyleOfTheProfile(t *testing.T) {
	s3test.Start(t)
	file := filepath.Join(t.TempDir(), "config")
	t.Setenv("AWS_CONFIG_FILE", file)
	for _, c := range []struct{ profile, config, want string }{
		{"", "[default]\ns3 =\n  addressing_style = virtual\n", "virtual"},
		{"", "\ufeff[default] # mine\r\n  s3=\r\n\r\n    a = 1\r\n    # c\r\n    Addressing_Style=Path ; so\r\n", "path"},
		{"lab", "[default]\ns3 =\n addressing_style = path\n[ profile  lab ]\ns3 =\n\taddressing_style = virtual", "virtual"},
		{"lab", "[default]\ns3 =\n addressing_style = path\n[profile lab]\n[services lab]\ns3 =\n addressing_style = path", ""},
		{"", "[default]\ns3 =\naddressing_style = path\nother =\n addressing_style = path", ""},
	} {
		t.Setenv("AWS_PROFILE", c.profile)
		write(t, file, "%s", c.config)
		if got := addressingStyle(); got != c.want {
			t.Errorf("%q: got %q, want %q", c.config, got, c.want)
		}
	}
}

// connectByName reaches the test's server under the names that resolves accepts, without DNS.
func connectByName(t *testing.T, address, endpoint, style string, resolves func(host string) bool) *Client {
	file := filepath.Join(t.TempDir(), "config")
	write(t, file, "[default]\ns3 =\n  addressing_style = %s\n", style)
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
	dial := func(ctx context.Context, network, host string) (net.Conn, error) {
		if !resolves(host) {
			return nil, &net.DNSError{Name: host, IsNotFound: true}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	c := connect(t, Config{})
	c.s3 = s3.New(c.s3.Options(), func(o *s3.Options) {
		o.HTTPClient = &http.Client{Transport: &http.Transport{DialContext: dial, DialTLSContext: dial, DisableKeepAlives: true}}
	})
	return c
}

func TestBucketInTheHostOrThePath(t *testing.T) {
	const endpoint, virtual = "http://store.invalid", s3test.Bucket + ".store.invalid"
	s, all := s3test.Start(t), func(string) bool { return true }
	address := strings.TrimPrefix(os.Getenv("AWS_ENDPOINT_URL"), "http://")
	s.Put("x", []byte("kept"))
	var byName atomic.Int32
	serve := func(names, paths bool) {
		byName.Store(0)
		s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.Host, s3test.Bucket+".") {
				if byName.Add(1); names {
					r.URL.Path = "/" + s3test.Bucket + r.URL.Path
				}
				return false
			}
			if !paths {
				s3test.Refuse(w, r, http.StatusForbidden, "SecondLevelDomainForbidden")
			}
			return !paths
		})
	}

	serve(true, false)
	useAll(t, connectByName(t, address, endpoint, "virtual", all), func() {})
	useAll(t, connectByName(t, address, "", "auto", all), func() {})
	_, err := connectByName(t, address, endpoint, "auto", all).List(t.Context(), top)
	wantError(t, err, ErrRefused, "addressing_style = virtual")

	serve(true, true)
	useAll(t, connectByName(t, address, "", "path", all), func() {})
	c := connectByName(t, address, endpoint, "virtual", func(host string) bool { return host == "store.invalid:80" })
	_, err = c.List(t.Context(), Address{Bucket: "other"})
	wantError(t, err, ErrNoBucket, `no bucket "other"`)
	useAll(t, c, func() {})
	if n := byName.Load(); n > 0 {
		t.Errorf("%d requests to %s", n, virtual)
	}

	serve(false, true)
	c = connectByName(t, address, endpoint, "virtual", all)
	if listed, err := c.List(t.Context(), top); err != nil || len(listed) != 1 {
		t.Errorf("from a server that ignores the name: %v, %v", listed, err)
	}
	if useAll(t, c, func() {}); byName.Load() != 1 {
		t.Errorf("%d requests to %s, want 1", byName.Load(), virtual)
	}
}

func TestAnswersThatAreNotTheListedObject(t *testing.T) {
	s, o := s3test.Start(t), Object{Address: top.Join("x"), Size: 5, ETag: "e"}
	for _, c := range []struct {
		answer       string // after the protocol's name
		offset, size int
		want         string
		kind         error
	}{
		{"200 OK\n\n01234", 0, 5, "01234", nil},
		{"200 OK\nContent-Length: 5\n\n01234", 0, 2, "01", nil},
		{"206 OK\nContent-Range: bytes 3-4/*\n\n34", 3, 2, "34", nil},
		{"200 OK\nETag: W/\"e\"\n\n0123456", 0, 5, "the 5 bytes that it has listed", ErrChanged},
		{"200 OK\n\n012", 0, 5, "the 5 bytes", ErrChanged},
		{"200 OK\nContent-Length: 7\n\n0123456", 0, 5, "the 5 bytes", ErrChanged},
		{"200 OK\nContent-Length: 3\n\n012", 0, 2, "the 5 bytes", ErrChanged},
		{"206 OK\nContent-Range: bytes 0-4/7\n\n01234", 0, 5, "the 5 bytes", ErrChanged},
		{"206 OK\nContent-Range: bytes 0-1/5\n\n01", 3, 2, "the 5 bytes", ErrChanged},
		{"206 OK\nContent-Range: bytes 3-4/5\n\n01234", 3, 2, "the 5 bytes", ErrChanged},
		{"206 OK\nContent-Range: bytes 0-4/5\nETag: \"f\"\n\nabcde", 0, 5, "changed while it was in use", ErrChanged},
		{"200 OK\n\n0123456", 0, 2, "supports Range", ErrRefused},
		{"200 OK\nContent-Length: 5\n\n01234", 3, 2, "supports Range", ErrRefused},
	} {
		s.Meddle(func(w http.ResponseWriter, _ *http.Request) bool {
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil { // the client checks the rest
				_, _ = fmt.Fprint(conn, "HTTP/1.0 "+strings.ReplaceAll(c.answer, "\n", "\r\n"))
				_ = conn.Close()
			}
			return true
		})
		p := make([]byte, c.size)
		_, err := connect(t, Config{}).ReadAt(t.Context(), o, p, int64(c.offset))
		if c.kind != nil {
			wantError(t, err, c.kind, c.want)
		} else if err != nil || string(p) != c.want {
			t.Errorf("%q gives %q, %v", c.answer, p, err)
		}
	}
}

func TestIncompletePagesAreRepeated(t *testing.T) {
	const start = "<ListBucketResult><Name>b</Name><KeyCount>2</KeyCount>"
	const first = start + "<IsTruncated>false</IsTruncated><Contents><Key>a/0</Key></Contents>"
	for _, page := range []string{"", "<html><body>Try again</body></html>", start + "</ListBucketResult>", first, first + "</ListBucketResult>"} {
		s := s3test.Start(t)
		s.Put("a/0", []byte("x"))
		s.Put("a/1", []byte("x"))
		var left atomic.Int32
		s.Meddle(func(w http.ResponseWriter, _ *http.Request) bool {
			if left.Add(-1) < 0 {
				return false
			}
			_, _ = fmt.Fprint(w, page) // the client checks it
			return true
		})
		left.Store(2)
		if all, err := connect(t, Config{}).List(t.Context(), top.Join("a")); err != nil || len(all) != 2 {
			t.Errorf("after %q: %d objects, %v", page, len(all), err)
		}
		left.Store(1000)
		if _, err := connect(t, Config{Patience: time.Millisecond}).List(t.Context(), top.Join("a")); !errors.Is(err, ErrUnreachable) {
			t.Errorf("%q for good gives %v", page, err)
		}
	}
}
