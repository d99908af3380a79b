package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/admission"
	"convoy/keys"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// authorityName is the name under which the authority's folder calls a cluster.
const authorityName = "authority"

// newName is the name of a newcomer's key.
type newName struct {
	text  string
	claim claim
}

// claim says why a newcomer gets a name.
type claim int

const (
	unclaimed claim = iota // nobody has the name, and it owns nothing
	personal               // the token was made for it
	replacing              // it was that of a coordinator, whose keys must be revoked
)

// chooseName decides what a newcomer is called. A name must mean one holder.
func (s *tokenService) chooseName(ctx context.Context, state *api.TokenState, t admission.Token, req *api.AdmitRequest) (newName, error) {
	wanted := keys.Identity{Role: t.Role, Name: req.Name}
	if err := wanted.Check(); err != nil {
		return newName{}, invalid(err)
	}
	if record, _ := control.Token(state, t.ID); record.GetName() != "" {
		if req.ExactName && req.Name != record.Name {
			return newName{}, status.Errorf(codes.InvalidArgument, "token %s is for %s, not for %s: leave out --name", t.ID, record.Name, req.Name)
		}
		return newName{record.Name, personal}, nil
	}
	members := s.members()
	if i := slices.IndexFunc(members, func(m raftnode.Member) bool { return m.Address == req.Address }); i >= 0 && req.Address != "" && t.Role == keys.Coordinator {
		return newName{members[i].ID, replacing}, s.mayReplace(ctx, members[i], req)
	}
	return s.register(state).choose(wanted, req.ExactName)
}

// probeLimit is how long a member may take to show that it still runs.
const probeLimit = 2 * time.Second

// mayReplace returns nil if a newcomer at a member's address is that member without its folder.
func (s *tokenService) mayReplace(ctx context.Context, m raftnode.Member, req *api.AdmitRequest) error {
	switch {
	case m.ID == s.cfg.ID || s.answers(ctx, m):
		return status.Errorf(codes.AlreadyExists, "coordinator %s runs at %s: give this one its own address with --listen or --advertise", m.ID, m.Address)
	case m.RaftAddress != m.Address:
		return status.Errorf(codes.AlreadyExists, "%s is the address of coordinator %s, which has separate ports: start it as before, or remove it first with `coordinator cluster remove %[2]s`", m.Address, m.ID)
	case req.ExactName && req.Name != m.ID:
		return status.Errorf(codes.AlreadyExists, "%s is the address of coordinator %s: take its place with --id %[2]s, or remove it first with `coordinator cluster remove %[2]s`", m.Address, m.ID)
	}
	if err := ctx.Err(); err != nil { // the member had no time to answer
		return status.FromContextError(err).Err()
	}
	return nil
}

// answers reports whether a member answers at its address as itself.
func (s *tokenService) answers(ctx context.Context, m raftnode.Member) bool {
	conn, err := s.conns.to(m.Address)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	answer, _ := api.NewReplicasClient(conn).Held(ctx, &api.HeldRequest{}) // nil after an error
	return answer.GetReplica() == m.ID
}

func (s *tokenService) isMember(id string) bool {
	return slices.ContainsFunc(s.members(), func(m raftnode.Member) bool { return m.ID == id })
}

// register has the names that a shared token cannot simply give away.
type register struct {
	holders []keys.Identity   // of valid keys and personal tokens
	held    map[string]string // their names, each with the reason and the remedy
	owners  map[string]bool   // of jobs and sweeps
	// former has the names of the coordinators before a restore, unless another key has got them since.
	former map[string]bool
	lost   bool // see FSM.TokenRecordsLost
}

func (s *tokenService) register(state *api.TokenState) register {
	r := register{held: map[string]string{}, owners: s.replica.FSM().Owners(), former: map[string]bool{}, lost: s.replica.FSM().TokenRecordsLost()}
	hold := func(role keys.Role, name, why string) {
		r.holders, r.held[name] = append(r.holders, keys.Identity{Role: role, Name: name}), why
	}
	for _, t := range openTokens(state) {
		if !expired(t) {
			hold(keys.Role(t.Role), t.Name, takenByPerson(t.Name))
		}
	}
	for _, k := range state.Keys {
		r.former[k.Name] = k.Former
		switch role := keys.Role(k.Role); {
		case k.Former || s.cfg.Keys.Revoked(k.Serial):
		case isPerson(role):
			hold(role, k.Name, takenByPerson(k.Name))
		default:
			hold(role, k.Name, fmt.Sprintf("is taken by a %s: choose another one, or free it with `coordinator cluster evict %s`", role, k.Name))
		}
	}
	for _, m := range s.members() {
		hold(keys.Coordinator, m.ID, fmt.Sprintf("is taken by the coordinator at %s: choose another one, or free it with `coordinator cluster remove %s` and `coordinator cluster evict %[2]s`", m.Address, m.ID))
	}
	hold(keys.Admin, authorityName, "is reserved: choose another one")
	return r
}

func takenByPerson(name string) string {
	return fmt.Sprintf("is taken: choose another one; if it is yours, run `coordinator token create --name %s` where you are logged in, or ask an admin to", name)
}

// mostNamesakes bounds the search for a free name. Adding a number does not help a name that a
// worker's key covers.
const mostNamesakes = 100_000

// choose returns the wanted name or, unless it must be exact, that with a number.
func (r register) choose(wanted keys.Identity, exact bool) (newName, error) {
	id := wanted
	for n := 2; n < mostNamesakes; n++ {
		switch {
		case r.held[id.Name] != "" || slices.ContainsFunc(r.holders, id.Collides):
		case r.returns(id, exact):
			return newName{id.Name, replacing}, nil
		case !r.owners[id.Name] && !r.former[id.Name]:
			return newName{id.Name, unclaimed}, nil
		}
		if exact {
			break
		}
		suffix := "_" + strconv.Itoa(n)
		id.Name = wanted.Name[:min(len(wanted.Name), keys.MaxName-len(suffix))] + suffix
	}
	return newName{}, status.Errorf(codes.AlreadyExists, "the name %s %s", wanted.Name, r.whyNot(wanted))
}

// returns reports whether a newcomer is a coordinator from before a restore. Its name may own jobs
// that were submitted with its key. If the records are lost, only its --id tells.
func (r register) returns(id keys.Identity, exact bool) bool {
	former, known := r.former[id.Name]
	return id.Role == keys.Coordinator && (former || !known && r.lost && exact)
}

// whyNot returns why a name is not free, and the remedy.
func (r register) whyNot(id keys.Identity) string {
	switch i := slices.IndexFunc(r.holders, id.Collides); {
	case r.held[id.Name] != "":
		return r.held[id.Name]
	case i >= 0:
		return fmt.Sprintf("is too close to that of %v: choose one that begins differently", r.holders[i])
	case r.former[id.Name]:
		return "is taken by a coordinator from before the restore: choose another one"
	}
	return fmt.Sprintf("owns jobs: choose another one; if they are yours, ask an admin for a token from `coordinator token create --name %s`", id.Name)
}
