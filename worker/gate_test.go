package worker

import (
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
)

func gateOf(incarnation string) *MessageGate {
	return &MessageGate{ClusterName: "c", WorkerID: "w1", Incarnation: incarnation}
}

func heartbeatOf(g *MessageGate, now time.Duration) bus.Message {
	m := bus.Message{Envelope: &api.Envelope{From: g.WorkerID, Body: &api.Envelope_Hello{Hello: &api.Hello{Incarnation: g.Incarnation}}}}
	g.StampAndAllowOutgoing(now, m)
	return m
}

// TestGateKeepsToItsCluster: no message passes before a coordinator has said which cluster
// it is of, and after that none of another cluster.
func TestGateKeepsToItsCluster(t *testing.T) {
	g := gateOf("1")
	message := func(uid string) bus.Message { m := planFor(1, 1, 0, 1).Message; m.Cluster = uid; return m }
	if !g.NeedsClusterID() || g.CheckIncoming(0, message("")) != bus.WrongCluster || g.StampAndAllowOutgoing(0, message("")) {
		t.Error("a gate that knows no cluster is open")
	}
	g.HandleStatusResponse(0, &api.HeldResponse{LogVersion: api.MinLogVersion, Cluster: "c", Uid: "u", Heard: true})
	if g.NeedsClusterID() || g.CheckIncoming(0, message("u")) != nil || g.CheckIncoming(0, message("v")) != bus.WrongCluster || g.CheckIncoming(0, message("")) != bus.WrongCluster {
		t.Error("messages of this cluster and of others are taken for each other")
	}
	if out := message(""); !g.StampAndAllowOutgoing(0, out) || out.Cluster != "u" {
		t.Errorf("a message goes out as of cluster %q", out.Cluster)
	}
	for want, response := range map[string]*api.HeldResponse{
		"": {LogVersion: api.MinLogVersion, Cluster: "c", Uid: "u", Nats: true, Heard: true},
		"at h:1 belong to cluster convoy: start it with --cluster convoy": {LogVersion: api.MinLogVersion, Cluster: "convoy", Uid: "u", Members: []*api.Member{{Address: "h:1"}}},
		"--nats":  {LogVersion: api.MinLogVersion, Cluster: "c", Uid: "u", Nats: true},
		"too old": {LogVersion: api.MinLogVersion - 1, Cluster: "c", Uid: "u"},
	} {
		g.HandleStatusResponse(time.Minute, response)
		if want == "--nats" && g.BlockedReason(time.Minute) != "" {
			t.Error("a hello that is on its way is missed")
		}
		for more := time.Duration(0); more <= 2*heartbeatDeliveryTimeout; more += time.Second {
			g.HandleStatusResponse(time.Minute+more, response)
		}
		if got := g.BlockedReason(time.Minute + 2*heartbeatDeliveryTimeout); !strings.Contains(got, want) || (want == "") != (got == "") {
			t.Errorf("problem %q, want %q", got, want)
		}
	}
}

// TestAnOldAnswerIsNoProblem: a coordinator that had just started had not received a hello
// yet. The worker asks again only much later.
func TestAnOldAnswerIsNoProblem(t *testing.T) {
	g := gateOf("1")
	for _, now := range []time.Duration{time.Second, time.Minute} {
		g.HandleStatusResponse(now, &api.HeldResponse{LogVersion: api.MinLogVersion, Cluster: "c", Uid: "u", Nats: true})
		if got := g.BlockedReason(now); got != "" {
			t.Errorf("after %v: problem %q", now, got)
		}
	}
}

// TestTheFirstKeepsTheName: of two workers with one name the first keeps it, whichever
// hears the other first. The second takes it over once the first is silent.
func TestTheFirstKeepsTheName(t *testing.T) {
	first, second := gateOf("1"), gateOf("2")
	for _, g := range []*MessageGate{first, second} {
		g.HandleStatusResponse(0, &api.HeldResponse{LogVersion: api.MinLogVersion, Cluster: "c", Uid: "u", Heard: true})
	}
	for _, g := range []*MessageGate{first, second} {
		for _, from := range []*MessageGate{second, first} {
			if err := g.CheckIncoming(time.Second, heartbeatOf(from, 0)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if first.BlockedReason(time.Second) != "" || !strings.Contains(second.BlockedReason(time.Second), "--id") {
		t.Errorf("the first says %q, the second %q", first.BlockedReason(time.Second), second.BlockedReason(time.Second))
	}
	own := planFor(1, 1, 0, 1).Message
	own.Cluster, own.GetPlan().Incarnation = "u", "1"
	if first.CheckIncoming(time.Second, own) != nil || second.CheckIncoming(time.Minute, own) != bus.WrongSender {
		t.Error("a plan for one reaches the other")
	}
	if later := time.Second + duplicateWorkerTimeout; second.BlockedReason(later) != "" || !second.StampAndAllowOutgoing(later, own) {
		t.Error("the name is not free after the first one has gone")
	}
}

// TestOtherNamesAreNoTwins: the hello of an older worker with another name arrives on one
// of this worker's subjects. This worker keeps its name.
func TestOtherNamesAreNoTwins(t *testing.T) {
	g, older := gateOf("2"), gateOf("1")
	older.WorkerID = "w0"
	for _, g := range []*MessageGate{g, older} {
		g.HandleStatusResponse(0, &api.HeldResponse{LogVersion: api.MinLogVersion, Cluster: "c", Uid: "u", Heard: true})
	}
	if err := g.CheckIncoming(time.Second, heartbeatOf(older, 0)); err != bus.WrongSender {
		t.Errorf("the hello of another worker: %v, want %v", err, bus.WrongSender)
	}
	if got := g.BlockedReason(time.Second); got != "" || !g.StampAndAllowOutgoing(time.Second, heartbeatOf(g, 0)) {
		t.Errorf("the gate is closed, with problem %q", got)
	}
}
