package doctor

import (
	"context"
	"net"
	"slices"
	"time"

	"convoy/internal/system/platform"
)

// answerLimit is how long a port or a coordinator may take to answer.
const answerLimit = 2 * time.Second

// Port is an address to listen on, and the flag that sets it.
type Port struct{ Flag, Address string }

// Free checks that a process could listen on all ports at once. It skips empty addresses.
func Free(ports ...Port) (all []Finding) {
	for _, p := range ports {
		if p.Address == "" {
			continue
		}
		switch l, err := net.Listen("tcp", p.Address); {
		case platform.InUse(err):
			all = append(all, found("port", "%s %s is in use", p.Flag, p.Address).is(Problem, "stop the process that has it, or give "+p.Flag+" a port of its own"))
		case err != nil:
			all = append(all, found("port", "%s %s: %v", p.Flag, p.Address, cause(err)).is(Problem, "give "+p.Flag+" an address of this machine, with a port above 1023"))
		default:
			defer func() { _ = l.Close() }() // it carried nothing
			all = append(all, found("port", "%s %s is free", p.Flag, p.Address))
		}
	}
	return all
}

// Reachable checks that a port takes connections from this machine.
func Reachable(ctx context.Context, what, address string) Finding {
	conn, err := (&net.Dialer{Timeout: answerLimit}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // it carried nothing
		return found("port", "%s at %s is reachable", what, address)
	}
	f := found("port", "%s at %s: %v", what, address, cause(err))
	if platform.Refused(err) {
		return f.is(Problem, "start it, and let it listen on an address that this machine reaches")
	}
	return f.is(Problem, "check the address, and open the port in the firewalls on the way")
}

// BeforeJoining checks a machine that has no key yet. One coordinator is enough to admit it, so only
// the silence of all is a problem.
func BeforeJoining(ctx context.Context, addresses ...string) []Finding {
	all := each(addresses, func(address string) Finding { return Reachable(ctx, "the coordinator", address) })
	if !slices.ContainsFunc(all, func(f Finding) bool { return f.Level == OK }) {
		return all
	}
	for i := range all {
		if all[i].Level == Problem {
			all[i].Level = Warning
		}
	}
	return append(all, found("cluster", "this machine has no key yet, so clocks and other machines are not checked"))
}
