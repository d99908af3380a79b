package embedded

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/testkeys"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, _ := testenv.PatientContext(t)
	for tick := time.Tick(5 * time.Millisecond); !holds(); <-tick {
		if ctx.Err() != nil {
			t.Fatalf("still waiting until %s", what)
		}
	}
}

// connect returns a plain NATS client that follows none of the transport's rules.
func connect(t *testing.T, s *restartableServer, key *keys.Ring, id string) (*nats.Conn, error) {
	config := &tls.Config{InsecureSkipVerify: true}
	if key != nil {
		config = key.Config(keys.Coordinator)
	}
	c, err := nats.Connect(s.ClientURL(), nats.Secure(config), nats.UserInfo(id, ""), nats.NoReconnect(), nats.Timeout(testenv.PatienceLimit),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	t.Cleanup(c.Close)
	return c, err
}

func TestKeysOfClients(t *testing.T) {
	testkeys.Table(t, []keys.Role{keys.Worker, keys.Coordinator}, func(t *testing.T, own, key *keys.Ring) bool {
		_, err := connect(t, start(t, Options{Keys: own}), key, "guest-1")
		return err == nil
	})
}

func TestKeysOfServers(t *testing.T) {
	testkeys.Table(t, []keys.Role{keys.Coordinator}, func(t *testing.T, own, key *keys.Ring) bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		core, logs := observer.New(zap.WarnLevel)
		log := zap.New(core, zap.Hooks(func(zapcore.Entry) error { cancel(); return nil }))
		n, err := bus.Dial(ctx, bus.Options{URLs: []string{start(t, Options{Keys: key}).ClientURL()}, TLSKeys: own, DialTimeout: testenv.PatienceLimit, Log: log})
		if err == nil {
			must(t, n.Close())
		} else if !strings.Contains(fmt.Sprint(logs.All()[0].ContextMap()), " key") {
			t.Errorf("the log has no cause: %v", logs.All())
		}
		return err == nil
	})
}

// routed starts two servers, of which the second dials the first.
func routed(t *testing.T, first, second *keys.Ring, log *zap.Logger) [2]*restartableServer {
	s := start(t, Options{Name: "a", ClusterName: "c", Port: testenv.ReservePort(t), ClusterPort: testenv.ReservePort(t), Keys: first, Log: log})
	return [2]*restartableServer{s, start(t, Options{Name: "b", ClusterName: "c", Port: testenv.ReservePort(t), ClusterPort: testenv.ReservePort(t), Keys: second, Log: log, Routes: []string{s.ClusterURL()}})}
}

func TestKeysOfRoutes(t *testing.T) {
	for _, dials := range []string{"guest", "own"} {
		t.Run(dials+" dials", func(t *testing.T) {
			testkeys.Table(t, []keys.Role{keys.Coordinator}, func(t *testing.T, first, second *keys.Ring) bool {
				if dials == "own" {
					first, second = second, first
				}
				core, logs := observer.New(zap.WarnLevel)
				s := routed(t, first, second, zap.New(core))[0]
				until(t, "the route is decided", func() bool { return s.routes() > 0 || logs.FilterMessage("connection refused").Len() > 0 })
				return s.routes() > 0
			})
		})
	}
}

func TestRevocationEndsRoutes(t *testing.T) {
	for own, other := range []string{"b", "a"} {
		a := testkeys.New(t)
		rings := []*keys.Ring{a.Key(keys.Coordinator, "a"), a.Key(keys.Coordinator, "b")}
		both := routed(t, rings[0], rings[1], nil)
		s, url := both[own], both[own].ClientURL()
		inside := dialWith(t, url, bus.Options{TLSKeys: rings[own], DialInProcess: s.DialInProcess})
		crosses(t, inside, dialWith(t, both[1-own].ClientURL(), bus.Options{TLSKeys: rings[1-own]}))
		before := s.server.Load()
		must(t, rings[own].Revoke(a.Revoked(other)...))
		until(t, "the routes end", func() bool { return both[1-own].routes() == 0 && s.server.Load() != before })
		crosses(t, dialWith(t, url, bus.Options{TLSKeys: rings[own]}), inside)
	}
}

func TestRevocationEndsClients(t *testing.T) {
	for _, revoked := range []string{"lab", "a"} {
		a := testkeys.New(t)
		own, lab := a.Key(keys.Coordinator, "a"), a.Key(keys.Worker, "lab")
		core, logs := observer.New(zap.WarnLevel)
		n := dialWith(t, start(t, Options{Keys: own}).ClientURL(), bus.Options{TLSKeys: lab, WorkerID: "lab", Log: zap.New(core)})
		must(t, map[string]*keys.Ring{"lab": own, "a": lab}[revoked].Revoke(a.Revoked(revoked)...))
		until(t, "the worker says why it has no connection", func() bool {
			said := logs.FilterMessage("no connection to NATS").All()
			return !n.Connected() && len(said) > 0 && strings.Contains(fmt.Sprint(said[0].ContextMap()), "is revoked")
		})
	}
}

func TestSubjectsOfAWorker(t *testing.T) {
	a := testkeys.New(t)
	s, lab := start(t, Options{Keys: a.Key(keys.Coordinator, "a")}), a.Key(keys.Worker, "lab")
	for _, id := range []string{"", "a", "lab2", "lab-1.*"} {
		if _, err := connect(t, s, lab, id); err == nil {
			t.Errorf("the key lab passes as %q", id)
		}
	}
	for subject, want := range map[string]string{
		"cv.c.hello.lab.worker.lab":   "publish subscribe",
		"cv.c.r.a.in.worker.lab":      "publish",
		"cv.c.r.a.in.worker.lab.bulk": "publish",
		"cv.c.w.lab.in.coordinator.a": "subscribe",
		"cv.c.j.job.g.worker.lab":     "subscribe",
		"cv.c.hello.w2.worker.lab":    "",
		"cv.c.r.a.in":                 "",
		"cv.c.r.a.in.worker.w2":       "",
		"cv.c.r.a.in.coordinator.lab": "",
		"cv.c.w.w2.in.worker.lab":     "",
		"cv.c.w.*.in.>":               "",
		"cv.>":                        "",
		">":                           "",
	} {
		for _, action := range []string{"publish", "subscribe"} {
			c, err := connect(t, s, lab, "lab")
			must(t, err)
			if action == "publish" {
				err = c.Publish(subject, nil)
			} else {
				_, err = c.SubscribeSync(subject)
			}
			must(t, errors.Join(err, c.FlushTimeout(testenv.PatienceLimit)))
			if errors.Is(c.LastError(), nats.ErrPermissionViolation) == strings.Contains(want, action) {
				t.Errorf("%s %s: %v, want the rights %q", action, subject, c.LastError(), want)
			}
		}
	}
}

func TestAWorkerSendsOnlyItsOwnMessages(t *testing.T) {
	a := testkeys.New(t)
	own := a.Key(keys.Coordinator, "a")
	s := start(t, Options{Keys: own})
	replica := dialWith(t, s.ClientURL(), bus.Options{TLSKeys: own})
	_, err := replica.Subscribe(bus.ReplicaInboxSubject("c", "a"), func(bus.Message) {})
	must(t, err)
	c, err := connect(t, s, a.Key(keys.Worker, "lab"), "lab")
	must(t, err)
	for i, e := range []*api.Envelope{
		{From: "lab", Body: &api.Envelope_Credit{}}, // only this one is allowed
		{From: "b", Body: &api.Envelope_Credit{}},
		{From: "lab", Body: &api.Envelope_Ack{Ack: &api.Ack{Replica: "b"}}},
		{From: "lab", Body: &api.Envelope_Head{Head: &api.Head{Leader: "b"}}},
		{From: "lab", Body: &api.Envelope_Plan{}},
		{From: "lab", Body: &api.Envelope_Hello{}},
	} {
		frame, err := bus.Encode(nil, bus.Message{Envelope: e})
		must(t, errors.Join(err, c.Publish("cv.c.r.a.in.worker.lab", frame)))
		until(t, "it arrives", func() bool { return replica.Stats().ReceivedMessages+replica.Stats().MalformedMessages > uint64(i) })
		if got := replica.Stats().ReceivedMessages; got != 1 {
			t.Fatalf("%d messages are accepted after %v, want 1", got, e)
		}
	}
}

func TestStrangersGetOnlyTheGreeting(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	s := start(t, Options{Keys: testkeys.New(t).Key(keys.Coordinator, "a"), Log: zap.New(core)})
	c, err := net.Dial("tcp", s.server.Load().Addr().String())
	must(t, err)
	in := bufio.NewReader(c)
	if greeting, err := in.ReadString('\n'); !strings.Contains(greeting, `"auth_required":true`) {
		t.Errorf("greeting %q, %v", greeting, err)
	}
	_, err = io.WriteString(c, "CONNECT {}\r\nPING\r\n")
	if answer, _ := in.ReadString('\n'); answer != "" {
		t.Errorf("answer %q in plain text", answer)
	}
	must(t, errors.Join(err, c.Close()))
	for range 20 {
		_, _ = connect(t, s, nil, "") // see TestKeysOfClients
	}
	if logs.Len() == 0 || logs.Len() > 10 {
		t.Errorf("%d lines in the log for 20 strangers, want a few", logs.Len())
	}
}
