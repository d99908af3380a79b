//go:build long

package limited

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/client"
	"convoy/infer/inferhttp"
	"convoy/internal/cluster/rpc"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

const serverMemory, crowdSize = 512 << 20, 200

// prepareSmallJob trains a job without a limit. Its gradient has 260 kB.
func prepareSmallJob(t *testing.T, workers, epochs int) *run {
	skip.Under(t, skip.Race|skip.Emulation, "it only starts the programs")
	newGroup(t, serverMemory)
	r := &run{t: t, dir: t.TempDir(), bin: testenv.BuildPrograms(t), shape: shape{
		train: 660, test: 16, side: 5, classes: 4, workers: 1, threads: 1, epochs: epochs,
		job: "batch: 66\nmicro_batches: 64\nmodel: {layers: [{type: conv, out: 80, kernel: 3}, {type: relu}, {type: conv, out: 90, kernel: 3}, {type: flatten}, {type: linear, out: 4}]}",
	}}
	r.prepare()
	r.workers = workers
	return r
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, _ := testenv.PatientContext(t)
	for tick := time.Tick(100 * time.Millisecond); !holds(); <-tick {
		if ctx.Err() != nil {
			t.Fatalf("still waiting until %s", what)
		}
	}
}

// mutedConn stops sending after some bytes, in the middle of an upload.
type mutedConn struct {
	net.Conn
	bytesLeft int
}

func (c *mutedConn) Write(b []byte) (int, error) {
	if c.bytesLeft -= len(b); c.bytesLeft < 0 {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// stallClients starts clients that stop in the middle of an upload, or never read their download.
func stallClients(t *testing.T, addr, job string) {
	key, err := keys.ThisAccount().Key(keys.Identity{Role: keys.Admin, Name: "crowd"})
	must(t, err)
	large := make([]byte, 15<<20)
	calls := []struct {
		method  string
		request any
	}{
		{api.Jobs_Model_FullMethodName, &api.JobRequest{Job: job}},
		{api.Jobs_PutShard_FullMethodName, &api.PutShardRequest{Data: large[:4<<20]}},
		{api.Jobs_Model_FullMethodName, &api.JobRequest{Job: job}},
		{api.Jobs_Submit_FullMethodName, &api.SubmitRequest{Manifest: large}},
	}
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	for i := range crowdSize {
		call := calls[i%len(calls)]
		conn, err := rpc.NewClientConn(addr, key.Credentials(nil), func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := rpc.DialTCP(ctx, address)
			return &mutedConn{conn, map[bool]int{true: 14 << 20, false: 3 << 20}[call.method == api.Jobs_Submit_FullMethodName]}, err
		}, grpc.WithStaticStreamWindowSize(64<<10))
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		sending.Go(func() {
			if stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, call.method, grpc.WaitForReady(true)); err == nil {
				_ = stream.SendMsg(call.request) // the coordinator may have disconnected this client
			}
		})
	}
}

func TestACoordinatorSurvivesFrozenWorkersAndStalledClients(t *testing.T) {
	skip.Large(t)
	const frozenWorkers = 32
	r := prepareSmallJob(t, frozenWorkers+1, 30)
	addr, nats, probes := testenv.ReserveAddress(t), testenv.ReserveAddress(t), testenv.ReserveAddress(t)
	coordinator := inGroup(t, "coordinator", serverMemory,
		r.coordinator(), "serve", "--store", t.TempDir(), "--listen", addr, "--nats-listen", nats, "--metrics-listen", probes, "--http", "off")
	defer coordinator.stop(t)
	var workers []*process
	for i := range r.workers {
		workers = append(workers, inGroup(t, "worker", serverMemory,
			filepath.Join(r.bin, "worker"), "--id", fmt.Sprint("w", i), "--addr", addr, "--nats", nats, "--cache", t.TempDir(), "--threads", "1", "--peer-listen", "off"))
	}
	command := func(args ...string) []byte {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), r.coordinator(), append(args, "--addr", addr, "--timeout", "1m")...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
		return out
	}
	command("job", "submit", r.path("job.yaml"), "--set", fmt.Sprint("workers.min=", r.workers), "--set", "checkpoint.every=2")
	c, err := client.Dial(addr, client.Options{Timeout: time.Minute})
	must(t, err)
	defer func() { must(t, c.Close()) }()
	var job *api.JobStatus
	var submitted struct{ Job string }
	must(t, json.Unmarshal(command("job", "status", "limited", "-o", "json"), &submitted))
	poll := func() *api.JobStatus {
		job, err = c.Status(t.Context(), submitted.Job)
		must(t, err)
		return job
	}
	await(t, "the job has a checkpoint", func() bool { return poll().CheckpointStep > 0 })
	for _, w := range workers[:frozenWorkers] {
		must(t, w.cmd.Process.Signal(syscall.SIGSTOP))
	}
	stallClients(t, addr, job.Job)
	command("job", "model", job.Job, "--out", r.path("meanwhile.safetensors"))
	command("job", "watch", job.Job)
	if poll().Digest != r.digest {
		t.Errorf("digest %s, want %s", job.Digest, r.digest)
	}
	metrics, err := http.Get("http://" + probes + "/metrics")
	must(t, err)
	text, err := io.ReadAll(metrics.Body)
	must(t, errors.Join(err, metrics.Body.Close()))
	if found := regexp.MustCompile(`(?m)^convoy_disconnected_peers_total [1-9].*`).Find(text); found == nil {
		t.Error("no peer was disconnected, so the test has not filled the budget")
	} else {
		t.Logf("%s", found)
	}
}

func TestAModelServerSurvivesTheLargestUploads(t *testing.T) {
	skip.Long(t)
	r, addr := prepareSmallJob(t, 1, 1), testenv.ReserveAddress(t)
	server := inGroup(t, "model serve", serverMemory, r.coordinator(), "model", "serve", r.path("free"), "--listen", addr)
	defer server.stop(t)
	photo := append([]byte("P5 5 5 255\n"), make([]byte, 25)...)
	largest := append(photo, make([]byte, inferhttp.DefaultMaxBytes-len(photo))...)
	post := func(body []byte) string {
		response, err := http.Post("http://"+addr+"/predict", "application/octet-stream", bytes.NewReader(body))
		if err != nil {
			return err.Error()
		}
		_, _ = io.Copy(io.Discard, response.Body) // only the status counts
		_ = response.Body.Close()
		return response.Status
	}
	const ok, busy = "200 OK", "429 Too Many Requests"
	await(t, "the server answers", func() bool { return post(photo) == ok })
	answers, count := make(chan string), map[string]int{}
	for range crowdSize {
		go func() { answers <- post(largest) }()
	}
	for range crowdSize {
		count[<-answers]++
	}
	if t.Log(count); count[ok] == 0 || count[ok]+count[busy] != crowdSize || post(largest) != ok {
		t.Error("want only answers and refusals, and an answer afterwards")
	}
}
