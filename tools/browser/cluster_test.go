// Package browser tests and measures the page in Chromium, on clusters of real processes. It is a
// module of its own, so that the product does not depend on chromedp. Run it with `make browser`.
package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"convoy/internal/system/ports"
)

const (
	coordinator = "../../bin/coordinator"
	worker      = "../../bin/worker"
	patience    = 2 * time.Minute // for any one event
)

// TestMain keeps the programs away from the user's login and keys.
func TestMain(m *testing.M) {
	config, err := os.MkdirTemp("", "convoy-config-")
	if err != nil || os.Setenv("CONVOY_CONFIG", config) != nil {
		panic("no configuration folder")
	}
	defer func() { _ = os.RemoveAll(config) }()
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually waits until try succeeds.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		if err := try(); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func reserve(t *testing.T) string {
	t.Helper()
	address, err := ports.Reserve()
	check(t, err)
	return address
}

// process is a program that runs until the test ends.
type process struct {
	*exec.Cmd
	t   *testing.T
	log string // the file with its output
}

func start(t *testing.T, program string, args ...string) *process {
	t.Helper()
	p := &process{exec.Command(program, args...), t, filepath.Join(t.TempDir(), "output")}
	out, err := os.Create(p.log)
	check(t, err)
	p.Stdout, p.Stderr = out, out
	check(t, p.Start())
	check(t, out.Close())
	t.Cleanup(func() {
		_, _ = p.Process.Kill(), p.Wait() // it may have ended
		if t.Failed() {
			output := p.output()
			t.Logf("%s:\n%s", p, output[max(0, len(output)-1500):])
		}
	})
	return p
}

func (p *process) output() string {
	content, err := os.ReadFile(p.log)
	check(p.t, err)
	return string(content)
}

// link waits for the first URL that the process prints.
func (p *process) link() (link string) {
	p.t.Helper()
	eventually(p.t, func() error {
		if link = regexp.MustCompile(`https?://[^\s"]+`).FindString(p.output()); link == "" {
			return fmt.Errorf("%s prints no link", p)
		}
		return nil
	})
	return link
}

// command runs the program coordinator and returns its output.
func command(t *testing.T, args ...string) string {
	t.Helper()
	var complaints bytes.Buffer
	c := exec.CommandContext(t.Context(), coordinator, args...)
	c.Stderr = &complaints
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", c, err, &complaints)
	}
	return strings.TrimSpace(string(out))
}

type cluster struct {
	t            *testing.T
	addr, nats   string // values of the flags
	coordinators map[string]*process
	pages        map[string]string // host:port by coordinator
}

// startCluster starts a coordinator for each ID. In their flags, {id} stands for it.
func startCluster(t *testing.T, ids []string, flags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, coordinators: map[string]*process{}, pages: map[string]string{}}
	var addresses, brokers, peers, routes []string
	own := map[string][]string{}
	for _, id := range ids {
		grpc, raft, nats, route := reserve(t), reserve(t), reserve(t), reserve(t)
		addresses, brokers = append(addresses, grpc), append(brokers, "nats://"+nats)
		peers, routes = append(peers, id+"="+grpc+"/"+raft), append(routes, "nats://"+route)
		c.pages[id] = reserve(t)
		own[id] = []string{
			"serve", "--id", id, "--store", t.TempDir(), "--listen", grpc, "--raft-listen", raft,
			"--nats-listen", nats, "--nats-cluster-listen", route, "--http", c.pages[id],
		}
	}
	c.addr, c.nats = strings.Join(addresses, ","), strings.Join(brokers, ",")
	for _, id := range ids {
		args := append(own[id], "--peers", strings.Join(peers, ","), "--nats-routes", strings.Join(routes, ","))
		for _, flag := range flags {
			args = append(args, strings.ReplaceAll(flag, "{id}", id))
		}
		c.coordinators[id] = start(t, "env", append([]string{"HF_HUB_CACHE=" + t.TempDir(), coordinator}, args...)...) // without weights
	}
	for _, p := range c.coordinators {
		p.link()
	}
	return c
}

func (c *cluster) startWorker(flags ...string) *process {
	c.t.Helper()
	args := []string{"--threads", "1", "--cache", c.t.TempDir(), "--addr", c.addr, "--nats", c.nats}
	return start(c.t, worker, append(args, flags...)...)
}

// run runs a command on the cluster and returns its output.
func (c *cluster) run(args ...string) string {
	c.t.Helper()
	return command(c.t, append(args, "--addr", c.addr, "--timeout", patience.String())...)
}

// pageLink waits for a link to a coordinator's page.
func (c *cluster) pageLink(id string) (link string) {
	c.t.Helper()
	own := regexp.MustCompile(`http://` + regexp.QuoteMeta(c.pages[id]) + `/\S+`)
	eventually(c.t, func() error {
		if link = own.FindString(c.run("job", "web", "--link")); link == "" {
			return fmt.Errorf("no link to the page of %s", id)
		}
		return nil
	})
	return link
}

// read runs a command on the cluster and decodes its JSON.
func (c *cluster) read(into any, args ...string) {
	c.t.Helper()
	check(c.t, json.Unmarshal([]byte(c.run(append(args, "-o", "json")...)), into))
}

// submit submits the text of a job file and returns the job's ID.
func (c *cluster) submit(text string, flags ...string) string {
	c.t.Helper()
	return c.run(append([]string{"job", "submit", jobFile(c.t, text)}, flags...)...)
}

func jobFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "job.yaml")
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
