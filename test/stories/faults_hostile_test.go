package stories

import (
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// rogue is a client of NATS that is no part of the cluster. It hears whatever is
// said, and answers each message on its own subject with garbage made of it.
type rogue struct {
	t      *testing.T
	conn   *nats.Conn
	mu     sync.Mutex
	rng    *rand.Rand
	heard  map[string][][]byte // real frames, by subject
	former [][]byte            // those of a job that has ended
	thrown map[string]int      // garbage, by subject
	turn   int
}

// everything matches all subjects of the cluster, those that come to be included.
var everything = strings.TrimSuffix(bus.WorkerHeartbeatWildcard(clustertest.Name), "hello.*") + ">"

func newRogue(t *testing.T, url string) *rogue {
	t.Helper()
	conn, err := nats.Connect(url, nats.NoEcho())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	r := &rogue{t: t, conn: conn, rng: rand.New(rand.NewPCG(1, 2)), heard: map[string][][]byte{}, thrown: map[string]int{}}
	if _, err := conn.Subscribe(everything, r.hear); err != nil {
		t.Fatal(err)
	}
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	return r
}

// hear keeps a frame, and throws garbage once there is a former job's to throw.
func (r *rogue) hear(m *nats.Msg) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.heard[m.Subject]
	if len(known) < 100 {
		r.heard[m.Subject] = append(known, m.Data)
	} else {
		known[r.rng.IntN(len(known))] = m.Data
	}
	if len(r.former) == 0 {
		return
	}
	kind := garbage[r.turn%len(garbage)]
	r.turn++
	frames := kind(r, m.Subject, m.Data)
	r.throw(m.Subject, frames...)
	if real, err := bus.Decode(slices.Clone(m.Data)); err == nil && (real.GetHead() != nil || real.GetRow() != nil) {
		// These are rare among the chunks, and nothing else uses the job's subject for control.
		r.throw(bus.JobBroadcastSubject(clustertest.Name, real.Job), append(frames, m.Data)...)
	}
}

func (r *rogue) throw(subject string, frames ...[]byte) {
	for _, frame := range frames {
		if err := r.conn.Publish(subject, frame); err != nil && !errors.Is(err, nats.ErrConnectionClosed) { // the story is over
			r.t.Errorf("publish %d bytes on %s: %v", len(frame), subject, err)
		}
		r.thrown[subject]++
	}
}

// begin has it throw from now on: what it has heard is the former job's.
func (r *rogue) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range slices.Sorted(maps.Keys(r.heard)) {
		r.former = append(r.former, r.heard[subject]...)
	}
	r.heard = map[string][][]byte{}
}

// garbage is what can be made of a frame on its subject.
var garbage = []func(r *rogue, subject string, frame []byte) [][]byte{
	func(r *rogue, _ string, _ []byte) [][]byte { // noise
		noise := make([]byte, r.rng.IntN(200))
		for i := range noise {
			noise[i] = byte(r.rng.Uint32())
		}
		return [][]byte{noise, nil}
	},
	func(r *rogue, _ string, frame []byte) [][]byte { // cut off
		return [][]byte{frame[:r.rng.IntN(len(frame))], frame[:len(frame)-1]}
	},
	func(_ *rogue, _ string, frame []byte) [][]byte { // lengths of air, in the frame and in its head
		long := slices.Clone(frame)
		binary.LittleEndian.PutUint32(long, math.MaxUint32)
		head := []byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0x07}
		sealed := binary.LittleEndian.AppendUint32(nil, uint32(len(head)))
		return [][]byte{long, append(binary.LittleEndian.AppendUint64(sealed, digest.Bytes(head)), head...)}
	},
	func(r *rogue, subject string, _ []byte) [][]byte { // said before, of an earlier step
		known := r.heard[subject]
		return [][]byte{known[r.rng.IntN(len(known))], known[0]}
	},
	func(r *rogue, _ string, _ []byte) [][]byte { // of another job, or for somebody else
		return [][]byte{r.former[r.rng.IntN(len(r.former))], r.former[r.rng.IntN(len(r.former))]}
	},
	func(r *rogue, _ string, frame []byte) [][]byte { // no numbers
		return r.forged(frame, float32(math.NaN()))
	},
	func(r *rogue, _ string, frame []byte) [][]byte { // other numbers, and digests of others
		return r.forged(frame, 1)
	},
}

// forged is a frame as a worker called rogue would send it, who has computed
// something else: whole, and wrong.
func (r *rogue) forged(frame []byte, value float32) [][]byte {
	m, err := bus.Decode(slices.Clone(frame))
	if err != nil {
		r.t.Errorf("a real message is malformed: %v", err)
		return nil
	}
	for i := range m.Data {
		m.Data[i] = value
	}
	switch body := m.Body.(type) {
	case *api.Envelope_Partial:
		body.Partial.LossSum = float64(value)
	case *api.Envelope_Row:
		body.Row.GradientDigest[0]++
	case *api.Envelope_Hello:
		body.Hello.Problem = strings.Repeat("long ", 1000)
	case *api.Envelope_Gradient:
	default:
		return nil
	}
	m.From = "rogue"
	b, err := bus.Encode(nil, bus.Message{Envelope: m.Envelope, Data: m.Data})
	if err != nil {
		r.t.Errorf("forge: %v", err)
	}
	return [][]byte{b}
}

// TestGarbageChangesNothing: while a job trains, a rogue client answers every
// message on every subject with noise, with frames that were cut off or claim to be
// long, with what was said before or in another job, and with wrong numbers. The
// job ends with the digest of the run without it, and the metrics have counted what
// was refused.
func TestGarbageChangesNothing(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	want := clustertest.Alone(t, clustertest.FaultJob())
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, Steady: true, ChunkFloats: 4096})
	r := newRogue(t, c.NATS.ClientURL())
	begun := time.Now()
	c.WaitDone(c.Submit(clustertest.FaultJob(), clustertest.Small()))
	usual := time.Since(begun)
	r.begin()
	begun = time.Now()
	job := c.Submit(clustertest.OnWorkers(2, clustertest.FaultJob()), clustertest.Small())
	done := c.WaitDone(job)
	t.Logf("%v with garbage, %v without", time.Since(begun), usual)
	if done.Digest != want {
		t.Errorf("digest %s, want %s", done.Digest, want)
	}
	clustertest.CheckLedger(t, c.Rows(job), done)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range []string{
		bus.JobBroadcastSubject(clustertest.Name, job), bus.WorkerHeartbeatSubject(clustertest.Name, "w1"), bus.WorkerHeartbeatSubject(clustertest.Name, "w2"), bus.WorkerInboxSubject(clustertest.Name, "w1"), bus.WorkerInboxSubject(clustertest.Name, "w2"),
		bus.ReplicaInboxSubject(clustertest.Name, c.Leader()),
	} {
		if r.thrown[subject] < len(garbage) {
			t.Errorf("%d pieces of garbage on %s", r.thrown[subject], subject)
		}
	}
	t.Logf("thrown: %v", r.thrown)
	counted(c, t, "r", "partial", "gradient", "row", "hello")
	counted(c, t, "w", "gradient", "row", "plan", "hello")
}

// counted requires that the processes of one sort have counted malformed frames,
// and refused messages of these kinds.
func counted(c *clustertest.Cluster, t *testing.T, sort string, kinds ...string) {
	t.Helper()
	count := map[string]float64{}
	for id, p := range processes(c) {
		if !strings.HasPrefix(id, sort) {
			continue
		}
		for _, m := range regexp.MustCompile(`(?m)^convoy_bus_(malformed|refused)_total(?:\{kind="(\w+)",reason="(\w+)"\})? (\S+)$`).FindAllStringSubmatch(p.Scrape(), -1) {
			n, err := strconv.ParseFloat(m[4], 64)
			if err != nil {
				t.Fatal(err)
			}
			count[m[1]+m[2]] += n
			count[m[2]+" "+m[3]] += n
		}
	}
	t.Logf("counted by %s: %v", sort, count)
	if count["malformed"] == 0 {
		t.Errorf("processes %s* have counted no malformed frame", sort)
	}
	for _, kind := range kinds {
		if count["refused"+kind] == 0 {
			t.Errorf("processes %s* have counted no refused %s", sort, kind)
		}
	}
}

// processes are all that run, by name.
func processes(c *clustertest.Cluster) map[string]*clustertest.Process {
	all := maps.Clone(c.Replicas)
	maps.Copy(all, c.Workers)
	return all
}
