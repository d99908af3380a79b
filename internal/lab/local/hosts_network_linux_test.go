//go:build long

package local

import (
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// network makes a network for a test, or skips the test without the rights to do so.
func network(t *testing.T, delay time.Duration) *Network {
	t.Helper()
	n, err := NewNetwork(delay)
	if err != nil && strings.Contains(err.Error(), "only root") {
		t.Skip("this test makes network namespaces: ", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// TestNetwork makes two hosts, sends bytes from one to the other, and compares the counters.
func TestNetwork(t *testing.T) {
	n := network(t, 0)
	ip := map[string]string{}
	var err error
	for _, name := range []string{"a", "b"} {
		if ip[name], err = n.Add(name); err != nil {
			t.Fatal(err)
		}
	}
	const rate = 2 * gbit
	if err := n.Limit(rate); err != nil {
		t.Fatal(err)
	}
	if limits := limited(t, n, rate); limits != 2 {
		t.Errorf("%d of 2 links are limited", limits)
	}
	before, err := n.Traffic()
	if err != nil {
		t.Fatal(err)
	}
	const size = 1 << 20
	var from net.Conn
	listener := listen(t, n, ip["b"])
	if err := n.Start("a", func() error {
		from, err = net.Dial("tcp", listener.Addr().String())
		return err
	}); err != nil {
		t.Fatal(err)
	}
	send(t, listener, from, size)
	after, err := n.Traffic()
	if err != nil {
		t.Fatal(err)
	}
	sent, received := after["a"].Sent-before["a"].Sent, after["b"].Received-before["b"].Received
	for _, bytes := range []uint64{sent, received} {
		if bytes < size || bytes > size*11/10 {
			t.Errorf("a sent %d bytes, b received %d, want %d and a few headers", sent, received, size)
		}
	}
	from, err = n.Dial(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	send(t, listener, from, 1)
}

func listen(t *testing.T, n *Network, ip string) (l net.Listener) {
	t.Helper()
	err := n.Start("b", func() (err error) {
		l, err = net.Listen("tcp", net.JoinHostPort(ip, "0"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// send writes size bytes to from, and reads them where the listener accepts the connection.
func send(t *testing.T, l net.Listener, from net.Conn, size int64) {
	t.Helper()
	to, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() {
		_, err := from.Write(make([]byte, size))
		_ = from.Close()
		written <- err
	}()
	got, err := io.Copy(io.Discard, to)
	if err != nil || got != size {
		t.Errorf("%d bytes arrived (%v), want %d", got, err, size)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
	_ = to.Close()
}

// limited counts the links that the bridge limits to a rate.
func limited(t *testing.T, n *Network, rate Bandwidth) (limits int) {
	t.Helper()
	list, err := n.links.QdiscList(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range list {
		if tbf, ok := q.(*netlink.Tbf); ok && Bandwidth(tbf.Rate*8) == rate {
			limits++
		}
	}
	return limits
}

// TestProcess looks at the interfaces of a process on a host.
func TestProcess(t *testing.T) {
	n := network(t, 0)
	if _, err := n.Add("a"); err != nil {
		t.Fatal(err)
	}
	var text []byte
	if err := n.Start("a", func() (err error) {
		text, err = exec.Command("cat", "/proc/self/net/dev").Output()
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(string(text), ":"); lines != 2 {
		t.Errorf("a process sees these interfaces, want lo and %s:\n%s", port, text)
	}
	if err := n.Start("b", func() error { return nil }); err == nil {
		t.Error("a process was started on a host that does not exist")
	}
}

func TestRefusal(t *testing.T) {
	refused := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		if os.Geteuid() == 0 {
			const nobody = 65534
			if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, nobody, nobody, nobody); errno != 0 {
				refused <- errno
				return
			}
		}
		_, err := NewNetwork(0)
		refused <- err
	}()
	if err := <-refused; err == nil || !strings.Contains(err.Error(), "only root") {
		t.Errorf("%v, want an error that names root", err)
	}
}
