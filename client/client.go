package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/internal/lists"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

const (
	// DefaultPort is added to addresses without a port.
	DefaultPort = "7070"
	// DefaultAddress is where commands look for a cluster by default.
	DefaultAddress = "127.0.0.1:" + DefaultPort
	// AddressVariable is the environment variable that changes this default.
	AddressVariable = "CONVOY_ADDR"
	// DefaultTimeout is how long a call waits for a coordinator to answer.
	DefaultTimeout = 10 * time.Second
)

const (
	// maxMessage bounds what a client receives in one message, in bytes.
	maxMessage = 64 << 20
	// retryFirst and retryMost bound the pause after trying all replicas.
	retryFirst, retryMost = 50 * time.Millisecond, time.Second
	// uploadTimeout limits the upload of one shard. The call returns once a majority of
	// replicas has the shard on disk.
	uploadTimeout = time.Minute
)

// Options are a client's settings.
type Options struct {
	// Dialer opens connections; nil means TCP.
	Dialer func(ctx context.Context, address string) (net.Conn, error)
	// Timeout is how long a call waits for a coordinator to answer; 0 means DefaultTimeout. With
	// 0, calls that follow a job or a sweep or download a model wait for 30 minutes, once the
	// cluster has answered this client.
	Timeout time.Duration
	// FailFast makes the first call fail immediately if all addresses refuse connections,
	// instead of waiting for a coordinator to start. Once a cluster has answered, later
	// calls wait as usual, since it may be restarting.
	FailFast bool
	// Progress, if not nil, is called during uploads and downloads of data sets, weights, models
	// and backups, by the goroutine that makes the call.
	Progress func(Progress)
	// Note, if not nil, is told why a data set is uploaded although it has a place, and when a
	// long wait for the cluster begins and ends.
	Note func(text string)
	// Warn, if not nil, is told why Close could not renew the key.
	Warn func(error)
	// Keys is the caller's key. If it is nil, the client finds a key as the command line does. It takes the one in
	// the folder that the variable CONVOY_TLS names, or else the one from `coordinator login` for that login's
	// cluster, or else this account's keys for a cluster on loopback. Otherwise it has no key.
	Keys *keys.Ring
	// Insecure lets a client without Keys call another account's server on loopback, unencrypted. That
	// account receives all that the client sends. The variable CONVOY_INSECURE=true allows that too.
	// Insecure also ignores CONVOY_TLS and the login's key.
	Insecure bool
	// OneCluster keeps the client with one cluster, also through a recovery or a restore. That is the
	// cluster with Identity, or else the first one whose members the client learns.
	OneCluster bool
	// Identity is what Client.Identity has returned earlier, or "".
	Identity string
	// OnBehalf returns the person in whose name a call is made; nil means the holder of Keys. It
	// needs a coordinator's key. The call fails unless that person is a user or an admin.
	OnBehalf func(context.Context) keys.Identity
}

// Client is a connection to a cluster, safe for concurrent use.
type Client struct {
	timeout  time.Duration
	dialer   func(context.Context, string) (net.Conn, error)
	keys     *keys.Ring
	local    *localSecurity // nil if keys is set
	behalf   onBehalf
	identity identity
	progress func(Progress)
	note     func(string)
	warn     func(error)
	target   Target
	known    atomic.Pointer[[]replica]
	members  atomic.Pointer[[]string] // as last reported; nil before that
	current  atomic.Pointer[string]   // address of the replica that answered last
	failFast atomic.Bool              // until a replica has answered
	met      atomic.Bool              // a replica has answered
	answers  atomic.Bool              // a replica has answered, and no call has found the cluster unreachable since
	patient  bool                     // Options.Timeout is 0

	mu      sync.Mutex
	conns   map[string]replica // all ever made, by address
	named   []string           // addresses that Dial was given
	learned time.Time          // when replicas were last asked for others
	closed  bool
}

// replica is a connection to one coordinator.
type replica struct {
	address string
	conn    *grpc.ClientConn
	api.JobsClient
	api.ExperimentsClient
	api.OperationsClient
	api.StorageClient
	api.KeysClient
	api.TokensClient
	api.ReplicasClient
	api.FileNamesClient
	api.PatchesClient
	api.PlacesClient
	api.PeopleClient
	api.FoldsClient
	api.ControlsClient
}

// newClient returns a client for a list of host:port, with the key in o.
func newClient(list []string, o Options) (*Client, error) {
	if o.OnBehalf != nil && (o.Keys == nil || o.Keys.Self().Role != keys.Coordinator) {
		return nil, errors.New("only a coordinator's key can call in another's name")
	}
	c := &Client{timeout: cmp.Or(o.Timeout, DefaultTimeout), dialer: o.Dialer, keys: o.Keys, behalf: o.OnBehalf, progress: o.Progress, note: o.Note, warn: o.Warn, conns: map[string]replica{}, named: list}
	if c.dialer == nil {
		c.dialer = rpc.DialTCP
	}
	if o.Keys == nil {
		c.local = newLocalSecurity(c.dialer, o.Insecure)
	}
	c.patient = o.Timeout == 0
	c.current.Store(&list[0])
	c.identity.pins, c.identity.uid = o.OneCluster, o.Identity
	c.failFast.Store(o.FailFast)
	if err := c.use(list); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Client) connect(address string) (replica, error) {
	conn, err := rpc.NewClientConn(address, c.credentials(), c.dialer,
		grpc.WithChainUnaryInterceptor(explainCalls), grpc.WithChainStreamInterceptor(explainStreams),
		grpc.WithPerRPCCredentials(c.behalf), grpc.WithPerRPCCredentials(&c.identity),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)))
	if err != nil {
		return replica{}, fmt.Errorf("address %q: %w", address, err)
	}
	return replica{
		address, conn, api.NewJobsClient(conn), api.NewExperimentsClient(conn), api.NewOperationsClient(conn),
		api.NewStorageClient(conn), api.NewKeysClient(conn), api.NewTokensClient(conn), api.NewReplicasClient(conn), api.NewFileNamesClient(conn),
		api.NewPatchesClient(conn), api.NewPlacesClient(conn), api.NewPeopleClient(conn), api.NewFoldsClient(conn), api.NewControlsClient(conn),
	}, nil
}

// Connections returns a gRPC connection to each known coordinator, for calls of other
// services. Close closes them.
func (c *Client) Connections() []grpc.ClientConnInterface {
	known := c.replicas()
	return lists.Map(known, func(r replica) grpc.ClientConnInterface { return r.conn })
}

// Close ends all running calls and closes the connections. If the client has found its key in a folder, Close first
// renews that key when it is due, and saves the cluster's current addresses in the login.
func (c *Client) Close() error {
	c.updateStoredKey()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	var errs []error
	for _, r := range c.conns {
		errs = append(errs, r.conn.Close())
	}
	return errors.Join(errs...)
}

// Addresses reads a comma-separated list of host:port, and adds DefaultPort to hosts without a
// port.
func Addresses(addresses string) ([]string, error) {
	var list []string
	for a := range strings.SplitSeq(addresses, ",") {
		a = strings.TrimSpace(a)
		if a == "" {
			continue
		}
		host, port, err := net.SplitHostPort(a)
		if err != nil { // no port, or an IPv6 address without brackets
			host, port = strings.Trim(a, "[]"), DefaultPort
			if strings.Contains(host, ":") && net.ParseIP(host) == nil {
				return nil, &AddressError{a}
			}
		}
		if port == "" {
			return nil, &AddressError{a}
		}
		list = append(list, net.JoinHostPort(host, port))
	}
	if len(list) == 0 {
		return nil, &AddressError{addresses}
	}
	return list, nil
}

// method is a unary call of a replica, such as replica.Status.
type method[Request, Reply any] = func(replica, context.Context, Request, ...grpc.CallOption) (Reply, error)

// call is ask for one method.
func call[Request, Reply any](ctx context.Context, c *Client, limit time.Duration, do method[Request, Reply], request Request) (reply Reply, err error) {
	err = c.ask(ctx, limit, func(ctx context.Context, r replica) (err error) {
		reply, err = do(r, ctx, request)
		return err
	})
	return reply, err
}

// ask tries do on one replica after the other until one answers, limit has passed or ctx
// ends. do must be safe to repeat.
func (c *Client) ask(ctx context.Context, limit time.Duration, do func(context.Context, replica) error) error {
	a := c.attempts(limit)
	for {
		err := a.try(ctx, do)
		if err == nil {
			a.answered()
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !repeatable(err) {
			return sentence(err)
		}
		if err := a.retry(ctx, err); err != nil {
			return err
		}
	}
}

// attempts tries the replicas in turn, with a growing pause after each pass.
type attempts struct {
	c        *Client
	replicas []replica
	index    int
	tried    int // since the last answer
	limit    time.Duration
	deadline time.Time
	reasons  []string        // why each replica gave no answer, by replica
	foreign  map[string]bool // the addresses at which another cluster has answered
	remedy   string          // see keyTrouble
	refused  int             // how many of them take no connections
	outage   outage

	extensions int // see maxExtensions
}

func (c *Client) attempts(limit time.Duration) *attempts {
	a := &attempts{c: c, limit: limit}
	a.begin(*c.current.Load())
	return a
}

// begin starts a pass with the replica at an address.
func (a *attempts) begin(address string) {
	a.replicas = a.c.replicas()
	a.index = max(0, slices.IndexFunc(a.replicas, func(r replica) bool { return r.address == address }))
	a.tried, a.refused = 0, 0
	a.deadline = time.Now().Add(a.limit)
	a.reasons, a.foreign = make([]string, len(a.replicas)), map[string]bool{}
}

func (a *attempts) replica() replica { return a.replicas[a.index] }

// share returns how long the current replica may take to answer: the remaining time, or half
// of it if there are other replicas.
func (a *attempts) share() time.Duration {
	left := time.Until(a.deadline)
	if len(a.replicas) > 1 {
		left /= 2
	}
	return left
}

// answered restarts the time limit, because a replica has answered. The client asks it first next time.
func (a *attempts) answered() {
	r := a.replica()
	a.c.current.Store(&r.address)
	a.c.failFast.Store(false)
	a.c.met.Store(true)
	a.c.answers.Store(true)
	a.endOutage()
	a.begin(r.address)
}

// next moves to the next replica, after a pause if all were tried. It returns an error once
// the time limit has passed or ctx has ended.
func (a *attempts) next(ctx context.Context, reason error) error {
	a.reasons[a.index], a.remedy = shortReason(reason), cmp.Or(keyTrouble(reason), a.remedy)
	if otherCluster(reason) {
		a.foreign[a.replica().address] = true
		a.refused++
	} else if (refused(reason) || keyTrouble(reason) != "") && a.replica().conn.GetState() != connectivity.Ready { // one that runs may say so of the leader
		a.refused++
	}
	a.index = (a.index + 1) % len(a.replicas)
	a.tried++
	left := time.Until(a.deadline)
	if a.tried%len(a.replicas) != 0 && left > 0 {
		return nil
	}
	if a.c.failFast.Load() && a.refused == len(a.replicas) || len(a.foreign) == len(a.replicas) {
		a.limit = 0
		return a.unreachable()
	}
	a.refused = 0
	pause := min(retryFirst<<min(a.tried/len(a.replicas), 5), retryMost)
	if left <= pause {
		return a.unreachable()
	}
	if !sleep.For(ctx, pause) {
		return ctx.Err()
	}
	return nil
}

func (a *attempts) unreachable() error {
	a.c.answers.Store(false)
	e := &UnreachableError{Limit: a.limit, remedy: a.remedy, allRun: true, foreign: len(a.foreign) > 0, member: a.c.identity.pins}
	for i, r := range a.replicas {
		e.allRun = e.allRun && r.conn.GetState() == connectivity.Ready
		e.Addresses = append(e.Addresses, r.address)
		e.Reasons = append(e.Reasons, a.reasons[i])
	}
	return e
}
