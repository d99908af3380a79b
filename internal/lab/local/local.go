// Package local runs clusters of real processes on this machine: a NATS server,
// coordinators and workers. Each process has its own folder, log file and free ports.
//
// No process outlives the one that started it, even if that is killed, and Close waits for all.
// Processes can be killed, stopped, continued and restarted by their names: nats, r1 to rN,
// w1 to wN. With Options.Links they reach each other only through proxies in this process
// (package link), which can disconnect them and change their messages. The programs
// themselves need no code for that.
package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/api"
	"convoy/client"
	"convoy/internal/lists"
	"convoy/keys"
)

// Options are the settings of a cluster.
type Options struct {
	Replicas int // coordinators, 1 to 9; 0 means 1
	Workers  int // 0 to 256
	Threads  int // of each worker; 0 means 1

	// Pin gives each worker its own cores, one for each thread. If there are too few, workers
	// share them. It only works if Pins is true.
	Pin bool

	// Links puts proxies between the processes, see Cut and Messages.
	Links bool
	// Messages, if not nil, returns a filter for one direction of the named process's
	// connection to NATS. It needs Links.
	Messages Messages

	// Hosts gives each coordinator and worker a network link of its own (see Network), see
	// LimitLinks and Traffic. This needs root on Linux. Each coordinator then runs a NATS
	// server, which its share of the workers uses. It excludes Links.
	Hosts bool
	// LinkOf, if not nil, describes the link of the named process from its start on. It needs Hosts.
	LinkOf func(name string) Link
	// Delay is the time that a packet takes from one host to another. It needs Hosts.
	Delay time.Duration

	// Shared makes the processes use this account's keys, so that its commands reach the cluster.
	// Otherwise the cluster has an authority of its own, in the folder keys within Dir.
	Shared bool
	// Insecure runs the processes without keys. Hosts implies it, since only root can enter their network.
	Insecure bool

	Coordinator string // path of the binary, default this process's own
	Worker      string // path of the binary, default findWorker's; that of Coordinator works too, see WorkerName

	// MayLeave lets a process end by itself with exit code 0, as a removed coordinator does.
	MayLeave bool

	// Dir has a folder and a log for each process. The default is a new folder, which Close
	// removes unless a process failed.
	Dir string

	// Environment, if not nil, returns additional variables for the named process, as
	// NAME=value. Processes do not inherit variables that begin with CONVOY_, since they set
	// flags.
	Environment func(name string) []string
	// WorkerNames replace the names w1, w2 and so on of the first workers.
	WorkerNames []string
	// WorkerFlags are added to each worker's command line.
	WorkerFlags []string
}

const (
	// NATSName is the name of the NATS server's process.
	NATSName = "nats"
	// MaxWorkers limits Options.Workers.
	MaxWorkers = 256
	maxNodes   = 9 // coordinators
)

// Cluster is a running cluster. Its methods are safe for concurrent use, except that only one
// goroutine at a time may start or end the same process.
type Cluster struct {
	o         Options
	temporary bool
	client    *client.Client
	admin     *keys.Ring // nil with Options.Insecure
	links     *links     // nil without Options.Links
	network   *Network   // nil without Options.Hosts

	mu        sync.Mutex
	processes map[string]*process
	replicas  []string
	workers   []string
	addresses map[string]addresses // of the replicas and of NATS
}

// Start starts all processes and waits until they are ready (see WaitReady). After an error no
// process runs, and the error names the folder with the logs.
func Start(ctx context.Context, o Options) (_ *Cluster, err error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	c := &Cluster{o: o, processes: map[string]*process{}, addresses: map[string]addresses{}}
	if c.o.Dir == "" {
		c.temporary = true
		if c.o.Dir, err = os.MkdirTemp("", "convoy-cluster-"); err != nil {
			return nil, fmt.Errorf("folder of the cluster: %w", err)
		}
	} else if err := os.MkdirAll(c.o.Dir, 0o777); err != nil {
		return nil, fmt.Errorf("folder of the cluster: %w; give one that this user may write", err)
	}
	if err := c.start(ctx); err != nil {
		if errors.Is(err, context.Canceled) || len(c.processes) == 0 { // the user interrupted it, or there are no logs
			return nil, errors.Join(err, c.Close())
		}
		c.temporary = false
		return nil, errors.Join(fmt.Errorf("local cluster: %w; the logs are in %s", err, c.o.Dir), c.Close())
	}
	return c, nil
}

func (o *Options) check() (err error) {
	o.Replicas, o.Threads = max(o.Replicas, 1), max(o.Threads, 1)
	o.Insecure = o.Insecure || o.Hosts
	if o.Links && o.Hosts {
		return errors.New("a cluster has either proxies or hosts: set Links or Hosts")
	}
	if o.Replicas > maxNodes || o.Workers < 0 || o.Workers > MaxWorkers || o.Threads > 1024 {
		return fmt.Errorf("a cluster of %d replicas and %d workers with %d threads: give 1 to %d, 0 to %d and 1 to 1024",
			o.Replicas, o.Workers, o.Threads, maxNodes, MaxWorkers)
	}
	if o.Coordinator == "" {
		if o.Coordinator, err = os.Executable(); err != nil {
			return fmt.Errorf("this program's own path: %w", err)
		}
	}
	if o.Worker == "" {
		o.Worker, err = findWorker(o.Coordinator)
	}
	return err
}

func (c *Cluster) start(ctx context.Context) (err error) {
	for i := range c.o.Replicas {
		c.replicas = append(c.replicas, fmt.Sprintf("r%d", i+1))
	}
	if !c.o.Insecure {
		if c.admin, err = c.account().Key(keys.AccountAdmin()); err != nil {
			return err
		}
	}
	reach := client.Options{Keys: c.admin}
	if c.o.Hosts {
		if err := c.assignHosts(); err != nil {
			return err
		}
		reach.Dialer = c.network.Dial
	} else if err := c.startNATS(ctx); err != nil {
		return err
	}
	for _, id := range c.replicas {
		if err := c.run(id, c.o.Coordinator, c.serveFlags(id)); err != nil {
			return err
		}
	}
	if c.client, err = (client.Target{Addresses: c.Addresses()}).Dial(reach); err != nil {
		return err
	}
	for range c.o.Workers {
		if _, err := c.AddWorker(); err != nil {
			return err
		}
	}
	return c.WaitReady(ctx)
}

// startNATS assigns addresses of this machine and starts the NATS server.
func (c *Cluster) startNATS(ctx context.Context) error {
	if err := c.assign(); err != nil {
		return err
	}
	address := c.addresses[NATSName].own
	flags := []string{"nats", "--listen", address, "--addr", c.Addresses()}
	if err := c.run(NATSName, c.o.Coordinator, flags); err != nil {
		return err
	}
	return c.waitListening(ctx, NATSName, address)
}

// AddWorker starts one more worker and returns its name.
func (c *Cluster) AddWorker() (string, error) {
	c.mu.Lock()
	id := fmt.Sprintf("w%d", len(c.workers)+1)
	if i := len(c.workers); i < len(c.o.WorkerNames) {
		id = c.o.WorkerNames[i]
	}
	c.workers = append(c.workers, id)
	c.mu.Unlock()
	if c.network != nil {
		if _, err := c.addHost(id); err != nil {
			return "", err
		}
	}
	nats, err := c.natsAddress(id)
	if err != nil {
		return "", err
	}
	replicas := lists.Map(c.replicas, func(r string) string { return c.addresses[r].known })
	flags := []string{
		"--id", id, "--addr", strings.Join(replicas, ","), "--nats", "nats://" + nats,
		"--threads", fmt.Sprint(c.o.Threads), "--cache", filepath.Join(c.o.Dir, id),
	}
	return id, c.run(id, c.o.Worker, append(flags, c.o.WorkerFlags...))
}

func (c *Cluster) serveFlags(id string) []string {
	var peers []string
	for _, r := range c.replicas {
		a := c.addresses[r]
		peers = append(peers, r+"="+cmp.Or(a.host, a.known+"/"+a.raftKnown))
	}
	flags := []string{"serve", "--id", id, "--http=", "--store", filepath.Join(c.o.Dir, id)}
	if c.network != nil { // its host has the default ports
		return append(flags, "--peers", strings.Join(peers, ","))
	}
	a := c.addresses[id]
	flags = append(flags, "--listen", a.own, "--nats", "nats://"+a.nats)
	if len(c.replicas) == 1 {
		return append(flags, "--advertise", a.known)
	}
	return append(flags, "--raft-listen", a.raft, "--peers", strings.Join(peers, ","))
}

// LoseDisk kills a process and deletes its folder.
func (c *Cluster) LoseDisk(name string) error {
	if err := c.Kill(name); err != nil {
		return err
	}
	return robustio.RemoveAll(filepath.Join(c.o.Dir, name))
}

// Client returns a client that reaches the coordinators without proxies. Close closes it.
func (c *Cluster) Client() *client.Client { return c.client }

// Replicas returns the names of the coordinators, running or not.
func (c *Cluster) Replicas() []string { return slices.Clone(c.replicas) }

// Workers returns the names of the workers, running or not.
func (c *Cluster) Workers() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.workers)
}

// Addresses returns the coordinators' gRPC addresses, host:port,….
func (c *Cluster) Addresses() string {
	return strings.Join(lists.Map(c.replicas, func(r string) string { return c.addresses[r].own }), ",")
}

// Close kills all processes and waits for them. It removes a temporary folder, unless a
// process had ended by itself.
func (c *Cluster) Close() error {
	var errs []error
	if c.client != nil {
		errs = append(errs, c.client.Close())
	}
	c.mu.Lock()
	all, keep := slices.Collect(maps.Values(c.processes)), false
	c.mu.Unlock()
	for _, p := range all {
		keep = keep || p.fell()
		p.kill()
	}
	for _, p := range all {
		<-p.ended
	}
	if c.links != nil {
		errs = append(errs, c.links.close())
	}
	if c.network != nil {
		errs = append(errs, c.network.Close())
	}
	if c.temporary && !keep {
		errs = append(errs, robustio.RemoveAll(c.o.Dir))
	}
	return errors.Join(errs...)
}

// Leader waits until a coordinator leads, and returns its name.
func (c *Cluster) Leader(ctx context.Context) (string, error) {
	var id string
	err := c.await(ctx, "coordinator that leads", func(ctx context.Context) (bool, string) {
		s, err := c.client.Cluster(ctx)
		if err != nil {
			return false, err.Error()
		}
		id = s.GetLeader()
		return id != "" && c.Running(id), "it leads: " + id
	})
	return id, err
}

// MakeLeader transfers leadership to the named coordinator, and waits until the cluster is ready again.
//
// It repeats the request until that coordinator leads or ctx ends. A founding member of a new cluster
// refuses leadership for a moment after it has begun to vote, which no status shows. On a busy machine,
// another coordinator can also win the election that the transfer starts.
func (c *Cluster) MakeLeader(ctx context.Context, name string) error {
	return c.await(ctx, "leadership of "+name, func(ctx context.Context) (bool, string) {
		s, err := c.client.Cluster(ctx)
		if err != nil {
			return false, err.Error()
		}
		if why := c.whyNotReady(s); why != "" {
			return false, why
		}
		if s.GetLeader() == name {
			return true, ""
		}
		if _, err := c.client.TransferLeader(ctx, name); err != nil {
			return false, err.Error()
		}
		return false, s.GetLeader() + " leads"
	})
}

// WaitReady waits until a coordinator leads, all running coordinators are reachable, are
// connected to NATS and vote, and the leader knows all running workers. It returns an error if a
// process has ended by itself.
func (c *Cluster) WaitReady(ctx context.Context) error {
	return c.await(ctx, "complete cluster", func(ctx context.Context) (bool, string) {
		s, err := c.client.Cluster(ctx)
		if err != nil {
			return false, err.Error()
		}
		why := c.whyNotReady(s)
		return why == "", why
	})
}

// whyNotReady returns what WaitReady still has to wait for in a status, or "" if the cluster is ready.
func (c *Cluster) whyNotReady(s *api.ClusterStatus) string {
	if s.GetLeader() == "" {
		return "nobody leads"
	}
	for _, r := range s.GetReplicas() {
		switch stage := r.GetStage(); {
		case !c.Running(r.GetId()):
		case !r.GetReachable() || !r.GetNats():
			return fmt.Sprintf("%s: %s", r.GetId(), r.GetProblem())
		case stage == "joining" || stage == "ready": // a coordinator that starts after the first election joins without a vote
			return r.GetId() + " does not vote yet"
		}
	}
	seen := map[string]bool{}
	for _, w := range s.GetWorkers() {
		seen[w.GetId()] = true
	}
	for _, id := range c.Workers() {
		if c.Running(id) && !seen[id] {
			return id + " has not said hello"
		}
	}
	return ""
}

// lookEvery is the polling interval of await.
const lookEvery = 20 * time.Millisecond

// await calls look until it succeeds, a process ends by itself, or ctx ends. look returns the
// reason why it has to wait.
func (c *Cluster) await(ctx context.Context, what string, look func(context.Context) (bool, string)) error {
	for ticks := time.Tick(lookEvery); ; {
		there, why := look(ctx)
		if err := c.Fallen(); err != nil {
			return err
		}
		if there {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no %s (%s): %w", what, why, context.Cause(ctx))
		case <-ticks:
		}
	}
}
