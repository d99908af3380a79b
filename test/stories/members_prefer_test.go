package stories

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/system/sleep"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/clustertest"
	"convoy/test/testkeys"
)

// The two coordinators have no route between them, so a message shows where the worker is connected.
func TestAWorkerMovesToThePreferredCoordinator(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	must, authority := (&clustertest.Cluster{T: t}).Must, testkeys.New(t)
	addresses := []string{serveAlone(t, authority, "127.0.0.1:0"), serveAlone(t, authority, "127.0.0.1:0")}
	ctx, stop := context.WithTimeout(t.Context(), testenv.PatienceLimit)
	defer stop()
	connect := func(o bus.Options, through ...string) *bus.NATS {
		o.RelayAddresses, o.DialTimeout = func() []string { return through }, testenv.PatienceLimit
		transport, err := bus.DialWithRetry(ctx, o)
		must(err, "connect to NATS")
		t.Cleanup(func() { must(transport.Close(), "close the transport") })
		return transport
	}
	worker, inbox := connect(bus.Options{TLSKeys: authority.Key(keys.Worker, "w"), WorkerID: "w-1"}, addresses...), bus.WorkerInboxSubject(clustertest.Name, "w-1")
	var last atomic.Uint64
	_, err := worker.Subscribe(inbox, func(m bus.Message) { last.Store(m.Term) })
	must(err, "subscribe")
	for _, i := range []uint64{1, 0, 1} {
		sender := connect(bus.Options{TLSKeys: authority.Key(keys.Coordinator, "r1")}, addresses[i])
		worker.Prefer(addresses[i])
		for last.Load() != i+1 {
			must(sender.Publish(inbox, bus.Message{Envelope: &api.Envelope{Cluster: clustertest.Name, From: "r1", Term: i + 1, Body: &api.Envelope_Plan{Plan: &api.Plan{}}}}), "publish")
			if !sleep.For(ctx, 20*time.Millisecond) {
				t.Fatalf("the worker hears nothing from coordinator %d", i)
			}
		}
	}
}
