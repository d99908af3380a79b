package mesh

import (
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/testkeys"
)

// greet dials n in a name that n expects. The caller expects n's name too.
func greet(t *testing.T, n node, name string, key *keys.Ring) (socket, error) {
	n.SetPeers(uid, []Peer{{Name: name}})
	p := &peer{
		Peer: Peer{n.opts.SelfName, n.ListenAddress()}, mesh: &Mesh{opts: Options{TLSKeys: key}}, ctx: t.Context(),
		greetingToSend: formatGreeting(uid, name, n.opts.SelfName), expectedGreeting: formatGreeting(uid, n.opts.SelfName, name),
	}
	s, err := p.dial(handshakeConfirmLine)
	if err == nil {
		t.Cleanup(s.close)
	}
	return s, err
}

func TestKeysAtThePort(t *testing.T) {
	for name, roles := range map[string][]keys.Role{
		bus.WorkerInboxSubject("c", "guest"):   {keys.Worker},
		bus.WorkerInboxSubject("c", "guest-1"): {keys.Worker, keys.Coordinator}, // a coordinator's own worker
		bus.ReplicaInboxSubject("c", "guest"):  {keys.Coordinator},
	} {
		t.Run("as "+name, func(t *testing.T) {
			testkeys.Table(t, roles, func(t *testing.T, own, key *keys.Ring) bool {
				_, err := greet(t, startWith(t, own, bus.ReplicaInboxSubject("c", "own"), anyPort, timeless), name, key)
				return err == nil
			})
		})
	}
}

func TestKeysCoverBothNames(t *testing.T) {
	a := testkeys.New(t)
	for _, names := range [][2]string{{"v", "w2"}, {"v2", "w"}} {
		n := startWith(t, a.Key(keys.Worker, "v"), bus.WorkerInboxSubject("c", names[0]), anyPort, timeless)
		if _, err := greet(t, n, bus.WorkerInboxSubject("c", names[1]), a.Key(keys.Worker, "w")); err == nil {
			t.Errorf("the keys v and w pass as %v", names)
		}
	}
}

func TestWhatEndsASecureConnection(t *testing.T) {
	part := func(from string) bus.Message {
		return bus.Message{Envelope: &api.Envelope{From: from, Body: &api.Envelope_Part{Part: &api.Part{}}}, Data: partial(3).Data}
	}
	for name, next := range map[string]bus.Message{"another sender": part("x"), "another kind": partial(4), "revocation": {}} {
		t.Run(name, func(t *testing.T) {
			a := testkeys.New(t)
			n := startWith(t, a.Key(keys.Worker, "v"), bus.WorkerInboxSubject("c", "v"), anyPort, timeless)
			s, err := greet(t, n, bus.WorkerInboxSubject("c", "w"), a.Key(keys.Worker, "w"))
			must(t, err)
			send := func(m bus.Message) {
				o, err := newQueuedFrame(0, m)
				must(t, err)
				must(t, s.writeParts(append([][]byte{o.lengthPrefix[:]}, o.PrefixFloatsEnvelope[:]...)))
			}
			if send(part("w")); !slices.Equal((<-n.got).Data, part("w").Data) {
				t.Error("the floats have changed")
			}
			if next.Envelope != nil {
				send(next)
			} else {
				must(t, n.opts.TLSKeys.Revoke(a.Revoked("w")...))
			}
			must(t, s.netConn.SetReadDeadline(time.Now().Add(testenv.PatienceLimit)))
			if _, err := io.Copy(io.Discard, s.reader); os.IsTimeout(err) || n.Stats().ReceivedMessages != 1 {
				t.Errorf("the connection ends with %v after %d messages, want 1", err, n.Stats().ReceivedMessages)
			}
		})
	}
}
