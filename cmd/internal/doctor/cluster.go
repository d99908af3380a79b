package doctor

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/keys"
)

// Clocks decide nothing about training. They order the lines of logs, and end keys and retention.
const (
	offsetWarns = time.Second
	offsetHarms = time.Hour
)

// Cluster checks a running cluster from this machine.
type Cluster struct {
	Role keys.Role // of this machine: it decides which ports must be reachable
	Need int64     // bytes of a coordinator's memory for a job; 0 without a job
	Keys *keys.Ring
	// Identity is that of the key's cluster, or "" for any. Coordinators of another one refuse the calls.
	Identity string
	// Relayed says that this machine reaches NATS through the coordinators' gRPC ports, as all do
	// that have joined with a token.
	Relayed bool
	// Stopped is this machine's coordinator if it has not started, which is no problem.
	Stopped string
}

// with calls use with a connection to one coordinator.
func (c Cluster) with(address string, use func(grpc.ClientConnInterface) error) error {
	cl, err := client.Dial(address, client.Options{Keys: c.Keys, Insecure: c.Keys == nil, OneCluster: true, Identity: c.Identity})
	if err != nil {
		return err
	}
	return cmp.Or(use(cl.Connections()[0]), cl.Close())
}

// Ask returns what the coordinators at some addresses say, with nil for no answer.
func (c Cluster) Ask(ctx context.Context, addresses ...string) []*api.HeldResponse {
	return each(addresses, func(address string) *api.HeldResponse {
		held, _ := c.ask(ctx, address) // Silent explains it
		return held
	})
}

func (c Cluster) ask(ctx context.Context, address string) (held *api.HeldResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	err = c.with(address, func(conn grpc.ClientConnInterface) (err error) {
		held, err = api.NewReplicasClient(conn).Held(ctx, &api.HeldRequest{})
		return err
	})
	return held, err
}

// each calls check for all items at the same time.
func each[T, R any](items []T, check func(T) R) []R {
	results := make([]R, len(items))
	var checks sync.WaitGroup
	for i, item := range items {
		checks.Go(func() { results[i] = check(item) })
	}
	checks.Wait()
	return results
}

// Silent says why the coordinators at some addresses give no answer.
func (c Cluster) Silent(ctx context.Context, addresses ...string) []Finding {
	return each(addresses, func(address string) Finding {
		_, f := c.reach(ctx, "the coordinator", address)
		if c.Identity != "" && f.Level != OK {
			f.Remedy += "; if all coordinators have new addresses, give one to " + redirection(c.Role)
		}
		return f
	})
}

// redirection returns how the holder of a key from a token takes a new address.
func redirection(role keys.Role) string {
	switch role {
	case keys.Coordinator:
		return "--join"
	case keys.Worker:
		return "`worker --join ADDR`"
	}
	return "`coordinator login ADDR`"
}

func (c Cluster) reach(ctx context.Context, what, address string) (*api.HeldResponse, Finding) {
	f := Reachable(ctx, what, address)
	if f.Level != OK {
		return nil, f
	}
	held, err := c.ask(ctx, address)
	if err == nil {
		return held, f
	}
	remedy := "check that this is its gRPC port; if the cluster has keys, use `coordinator login` or give --tls a valid one, and none otherwise"
	if c.Relayed {
		remedy = "check that a coordinator of this cluster has that address; if the key is revoked, " + rejoin
	}
	return nil, found("port", "%s at %s accepts connections, but not calls: %s", what, address, status.Convert(err).Message()).is(Problem, remedy)
}

// clock measures a coordinator's offset as NTP does. It is exact to half the shortest round trip.
func (c Cluster) clock(ctx context.Context, who, address string) (machine *api.MachineResponse, _ Finding) {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	offset, margin := time.Duration(0), answerLimit
	err := c.with(address, func(conn grpc.ClientConnInterface) (err error) {
		for range 3 {
			sent := time.Now()
			if machine, err = api.NewOperationsClient(conn).Machine(ctx, &api.MachineRequest{}); err != nil {
				return err
			}
			if half := time.Since(sent) / 2; half < margin {
				offset, margin = time.Unix(0, machine.UnixNanos).Sub(sent.Add(half)), half
			}
		}
		return nil
	})
	const remedy = "run NTP on both machines, for example with `timedatectl set-ntp true`"
	f := found("clock", "%s differs from this machine by %+.3f s (±%.3f)", who, offset.Seconds(), margin.Seconds())
	switch least := offset.Abs() - margin; {
	case err != nil:
		f = found("clock", "%s does not report its time: %s", who, status.Convert(err).Message()).is(Warning, "check its load and its log")
	case least > offsetHarms:
		f = f.is(Problem, "keys and retention end at the wrong time: "+remedy)
	case least > offsetWarns:
		f = f.is(Warning, "the lines of job logs are out of order: "+remedy)
	}
	return machine, f
}
