package distributed

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

// report is what a guest tells the owner, at first and after each change.
type report struct {
	Task    launcher.Task
	Replica string // the name of the replica that it runs, or ""
	Unfit   string // why its replica has failed
	Leaving bool   // it has got a signal
}

// notice is what the owner tells a guest, at first and after each change.
type notice struct {
	Cluster   cluster
	Address   string   // of the owner's coordinator, "" until it trains
	Workers   int      // how many the owner runs
	Places    []string // where the run's data sets lie
	Replica   string   // the name of a replica that the guest is to run, or ""
	Dismissed bool     // the run goes on without the guest
	End       *launcher.Outcome
}

// link is a connection between the owner and a guest, with TLS and a line of JSON for each message.
// Both sides show the key in the run's folder. A link ends when the other process or its node dies.
type link struct {
	*keys.Conn
	in *json.Decoder
}

const (
	dialLimit  = 2 * time.Second
	writeLimit = 10 * time.Second
	// dialStagger is the head start of each address over the next, as in RFC 8305.
	dialStagger = 150 * time.Millisecond
)

// keepAlive notices a dead node after 12 s.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: 2 * time.Second, Count: 5}

func openLink(ctx context.Context, ring *keys.Ring, c *tls.Conn) (*link, error) {
	conn, err := ring.Handshake(ctx, c)
	if err != nil {
		return nil, err
	}
	return &link{conn, json.NewDecoder(conn)}, nil
}

func (l *link) send(message any) error {
	return errors.Join(l.SetWriteDeadline(time.Now().Add(writeLimit)), json.NewEncoder(l).Encode(message))
}

func (l *link) close() { _ = l.Close() } // the other side reads the claim if it has missed something

// dial returns a link to the first address at which the run's key answers, or nil. Another process
// may be there, because addresses such as Docker's are the same on all nodes. refused says that no
// process listens at any of them.
func dial(ctx context.Context, ring *keys.Ring, addresses []string) (first *link, refused bool) {
	ctx, cancel := context.WithTimeout(ctx, dialLimit+time.Duration(len(addresses))*dialStagger)
	defer cancel()
	links, errs := make([]*link, len(addresses)), make([]error, len(addresses))
	var dialing sync.WaitGroup
	for i, address := range addresses {
		dialing.Go(func() {
			sleep.For(ctx, time.Duration(i)*dialStagger)
			var raw net.Conn
			if raw, errs[i] = (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext(ctx, "tcp", address); errs[i] != nil {
				return
			}
			if links[i], errs[i] = openLink(ctx, ring, tls.Client(raw, ring.Config(keys.Coordinator))); errs[i] == nil {
				cancel()
			}
		})
	}
	dialing.Wait()
	for _, l := range links {
		if first == nil {
			first = l
		} else if l != nil {
			l.close()
		}
	}
	return first, len(errs) > 0 && !slices.ContainsFunc(errs, func(err error) bool { return !platform.Refused(err) })
}

func hostOf(address net.Addr) string {
	host, _, _ := net.SplitHostPort(address.String()) // a TCP address has a port
	return host
}

// atHost returns the port of an address at another host.
func atHost(host, address string) string {
	_, port, _ := net.SplitHostPort(address) // it is that of a listener
	return net.JoinHostPort(host, port)
}
