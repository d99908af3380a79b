package doctor

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/keys"
	"convoy/ps"
)

// statusLimit is longer than a coordinator waits for a leader, and then for the members.
const statusLimit = 10 * time.Second

// Best returns the index of the answer that knows most of the cluster, or -1 if there is none. A
// coordinator that has lost its folder answers too, but knows neither leader nor members.
func Best(answers []*api.HeldResponse) int {
	if cmp.Or(answers...) == nil {
		return -1
	}
	return slices.Index(answers, slices.MaxFunc(lists.Where(answers, func(a *api.HeldResponse) bool { return a != nil }), func(a, b *api.HeldResponse) int {
		leads := cmp.Compare(min(len(a.Leader), 1), min(len(b.Leader), 1))
		return cmp.Or(leads, cmp.Compare(a.Uid, b.Uid), cmp.Compare(a.Term, b.Term)) // later generations sort last
	}))
}

// Check checks all members that one coordinator knows. That coordinator has answered at address.
func (c Cluster) Check(ctx context.Context, address string, first *api.HeldResponse) []Finding {
	all := []Finding{found("cluster", "coordinator %s leads", first.Leader)}
	if first.Leader == "" {
		all[0] = found("cluster", "coordinator %s knows no leader", first.Replica).
			is(Problem, "start a majority of the coordinators, and let them reach each other; if a majority is lost for good, stop one that is left, and run `coordinator cluster recover --store DIR` on its folder")
	}
	c.Identity = cmp.Or(first.Uid, c.Identity)
	shown, unknown := c.status(ctx, address)
	checked := each(first.Members, func(m *api.Member) []Finding { return c.member(ctx, m, first.Leader, shown[m.Id]) })
	for _, f := range append(slices.Concat(checked...), unknown...) {
		if !slices.Contains(all, f) { // members may share a NATS server
			all = append(all, f)
		}
	}
	return all
}

// status returns the column PROBLEM of `cluster status`, by coordinator. A worker's key may not ask
// for it.
func (c Cluster) status(ctx context.Context, address string) (problems map[string]string, _ []Finding) {
	if c.Keys != nil && c.Keys.Self().Role == keys.Worker {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	problems = map[string]string{}
	err := c.with(address, func(conn grpc.ClientConnInterface) error {
		s, err := api.NewJobsClient(conn).Cluster(ctx, &api.ClusterRequest{})
		for _, r := range s.GetReplicas() {
			problems[r.Id] = r.Problem
		}
		return err
	})
	if err != nil {
		return nil, []Finding{found("cluster", "the coordinator at %s does not report the cluster's status: %s", address, status.Convert(err).Message()).is(Problem, "check its load and its log")}
	}
	return problems, nil
}

// member checks one coordinator. shown is its problem in `cluster status`.
func (c Cluster) member(ctx context.Context, m *api.Member, leader, shown string) []Finding {
	who := "coordinator " + m.Id
	held, f := c.reach(ctx, "gRPC of "+m.Id, m.Address)
	switch {
	case held == nil && m.Id == c.Stopped:
		f.Level = Warning
		return []Finding{f}
	case held == nil:
		f.Remedy += text.If(leader != "" && shown == "", "; if it is lost for good, run `coordinator cluster remove "+m.Id+"`")
		return append([]Finding{f}, reported(who, shown)...)
	case held.Replica != m.Id:
		f = found("cluster", "the address of %s, %s, belongs to coordinator %s", who, m.Address, held.Replica).is(Problem, "start "+m.Id+" at an address of its own")
		return append([]Finding{f}, reported(who, shown)...)
	}
	all := append([]Finding{f}, health(m, held, leader, shown)...)
	machine, f := c.clock(ctx, who, m.Address)
	all = append(append(all, c.ports(ctx, m, machine)...), f)
	if d := machine.GetDisk(); d.GetTotal() > 0 {
		all = append(all, space(who, d.Free, d.MinFree))
	}
	if c.Need > 0 {
		all = append(all, Memory(who, int64(held.Memory), c.Need))
	}
	return all
}

// health returns the problems of a member that answers.
func health(m *api.Member, held *api.HeldResponse, leader, shown string) (all []Finding) {
	who := "coordinator " + m.Id
	if !held.Nats {
		remedy := "start the NATS server, or correct this coordinator's --nats"
		if onePort(m) {
			remedy = "see its log; if the cluster has a NATS server of its own, start that"
		}
		all = append(all, found("cluster", "%s is not connected to NATS", who).is(Problem, remedy))
	}
	if shown != ps.ProblemNoNATS && shown != held.Problem {
		all = append(all, reported(who, shown)...)
	}
	all = append(all, reported(who, held.Problem)...)
	if len(all) == 0 && held.Leader == "" && leader != "" {
		all = append(all, found("cluster", "%s knows no leader", who).is(Problem, "let it and coordinator "+leader+" reach each other"))
	}
	return all
}

// reported turns a problem in the cluster's words into a finding. Advice with a command follows the
// last colon before that command.
func reported(who, problem string) []Finding {
	switch problem {
	case "":
		return nil
	case ps.ProblemOlderRelease: // the cluster works during an upgrade
		return []Finding{found("cluster", "%s has an earlier release", who).is(Warning, "upgrade it")}
	}
	remedy := "see its log, and whether this lasts"
	if before, _, advises := strings.Cut(problem, "`"); advises {
		if colon := strings.LastIndex(before, ": "); colon >= 0 {
			problem, remedy = problem[:colon], problem[colon+len(": "):]
		}
	}
	return []Finding{found("cluster", "%s: %s", who, problem).is(Problem, remedy)}
}

// onePort reports whether a member serves all protocols at its gRPC port.
func onePort(m *api.Member) bool { return m.RaftAddress == m.Address }

// ports checks those that this machine's role needs, besides gRPC.
func (c Cluster) ports(ctx context.Context, m *api.Member, machine *api.MachineResponse) []Finding {
	type port struct{ what, address string }
	var ports []port
	if c.Role == keys.Coordinator && !onePort(m) {
		ports = append(ports, port{"Raft of " + m.Id, m.RaftAddress})
	}
	private := onePort(m) && machine.GetRoute() != "" // its embedded NATS server listens on its loopback
	direct := !c.Relayed && !private
	if direct && c.Role == keys.Coordinator {
		ports = append(ports, port{"the NATS route of " + m.Id, machine.GetRoute()})
	}
	if direct && (c.Role == keys.Coordinator || c.Role == keys.Worker) {
		for _, address := range machine.GetNats() {
			ports = append(ports, port{"NATS", address})
		}
	}
	ports = slices.DeleteFunc(ports, func(p port) bool { return p.address == "" })
	return each(ports, func(p port) Finding { return Reachable(ctx, p.what, p.address) })
}
