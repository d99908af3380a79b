package client

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"convoy/api"
	"convoy/internal/cluster/rpc"
)

// rebooting answers one call, and then fails with a cause for some time. It returns the client's notes.
func rebooting(t *testing.T, timeout, down time.Duration, cause string) (*Client, *[]string) {
	f := &fake{model: []byte("weights"), watch: func(stream grpc.ServerStreamingServer[api.JobStatus]) error {
		return stream.Send(&api.JobStatus{Phase: api.Phase_PHASE_FINISHED})
	}}
	var listener atomic.Pointer[bufconn.Listener]
	start := func() *grpc.Server {
		s, l := grpc.NewServer(), bufconn.Listen(1<<20)
		api.RegisterJobsServer(s, f)
		listener.Store(l)
		go func() { _ = s.Serve(l) }() // until Stop
		t.Cleanup(s.Stop)
		return s
	}
	var notes []string
	var back atomic.Int64
	c, err := Dial("a:1", Options{Timeout: timeout, Note: func(text string) { notes = append(notes, text) }, Dialer: func(ctx context.Context, _ string) (net.Conn, error) {
		if time.Now().UnixNano() < back.Load() {
			return nil, errors.New(cause)
		}
		return listener.Load().DialContext(ctx)
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	first := start()
	if _, err := c.Status(t.Context(), "known"); err != nil {
		t.Fatal(err)
	}
	back.Store(time.Now().Add(down).UnixNano())
	first.Stop()
	start()
	return c, &notes
}

func TestOutages(t *testing.T) {
	watch := func(t *testing.T, c *Client) error {
		return c.Watch(t.Context(), "known", func(*api.JobStatus) error { return nil })
	}
	model := func(t *testing.T, c *Client) error {
		_, err := c.Model(t.Context(), "known", filepath.Join(t.TempDir(), "model"))
		return err
	}
	once := func(t *testing.T, c *Client) error {
		_, err := c.Status(t.Context(), "known")
		return err
	}
	const off = "connection refused"
	for name, c := range map[string]struct {
		call                 func(*testing.T, *Client) error
		timeout, down, takes time.Duration
		cause, want          string
		notes                int
	}{
		"watch":         {watch, 0, 5 * time.Minute, 5 * time.Minute, off, "", 2},
		"model":         {model, 0, 5 * time.Minute, 5 * time.Minute, off, "", 2},
		"election":      {watch, 0, 3 * time.Second, 3 * time.Second, off, "", 0},
		"for good":      {watch, 0, time.Hour, outageLimit, off, "within 30m0s", 1},
		"timeout":       {watch, time.Minute, time.Hour, time.Minute, off, "within 1m0s", 0},
		"no wait":       {once, 0, time.Hour, DefaultTimeout, off, "within 10s", 0},
		"revoked":       {watch, 0, time.Hour, 0, "remote error: tls: bad certificate", "revoked", 0},
		"other cluster": {watch, 0, time.Hour, 0, "authentication handshake failed: the key is from another authority", "another authority", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, notes := rebooting(t, c.timeout, c.down, c.cause)
				begun := time.Now()
				err := c.call(t, client)
				if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
					t.Errorf("error %v, want %q", err, c.want)
				}
				if took := time.Since(begun); (took-c.takes).Abs() > 3*time.Second+c.takes/100 || len(*notes) != c.notes {
					t.Errorf("notes %q after %v, want %d after %v", *notes, took, c.notes, c.takes)
				}
			})
		})
	}
}

func TestAnotherClusterEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusal, err := status.New(codes.Unavailable, "another cluster").WithDetails(&errdetails.ErrorInfo{Reason: rpc.WrongClusterReason})
		if err != nil {
			t.Fatal(err)
		}
		c, begun := dialFakes(t, 0, &fake{watch: func(grpc.ServerStreamingServer[api.JobStatus]) error { return refusal.Err() }}), time.Now()
		if _, err = c.Status(t.Context(), "known"); err == nil {
			err = c.Watch(t.Context(), "known", nil)
		}
		if !errors.Is(err, ErrOtherCluster) || time.Since(begun) > 0 {
			t.Errorf("%v after %v", err, time.Since(begun))
		}
	})
}
