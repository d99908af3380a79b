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
	"convoy/internal/cluster/admission"
	"convoy/keys"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// caAdminIdentityName is the reserved name of the admin identity with which the holder of the certificate
// authority's folder calls a cluster.
const caAdminIdentityName = "authority"

// assignedKeyName is the name that an applicant's new TLS key gets, with the reason why the name is
// available.
type assignedKeyName struct {
	name        string
	grantReason keyNameGrantReason
}

// keyNameGrantReason says why an applicant may have a name for its TLS key.
type keyNameGrantReason int

const (
	keyNameUnused                keyNameGrantReason = iota // no key has the name, and the name owns no jobs
	keyNameFromPersonalToken                               // the join token was created for this name
	keyNameOfReplacedCoordinator                           // the applicant replaces a coordinator, whose keys must be revoked
)

// chooseKeyName chooses the name for an applicant's TLS key. A name must identify one person or
// process, because jobs record their owner only by name.
func (s *joinTokenService) chooseKeyName(ctx context.Context, state *api.TokenState, t admission.Token, req *api.AdmitRequest) (assignedKeyName, error) {
	wanted := keys.Identity{Role: t.Role, Name: req.Name}
	if err := wanted.Check(); err != nil {
		return assignedKeyName{}, invalidArgument(err)
	}
	if record, _ := control.FindJoinToken(state, t.ID); record.GetName() != "" {
		if req.ExactName && req.Name != record.Name {
			return assignedKeyName{}, status.Errorf(codes.InvalidArgument, "token %s is for %s, not for %s: leave out --name", t.ID, record.Name, req.Name)
		}
		return assignedKeyName{record.Name, keyNameFromPersonalToken}, nil
	}
	members := s.members()
	if i := slices.IndexFunc(members, func(m raftnode.Member) bool { return m.Address == req.Address }); i >= 0 && req.Address != "" && t.Role == keys.Coordinator {
		return assignedKeyName{members[i].ID, keyNameOfReplacedCoordinator}, s.checkCanReplaceMember(ctx, members[i], req)
	}
	return s.collectTakenKeyNames(state).chooseFreeName(wanted, req.ExactName)
}

// memberLivenessProbeTimeout is how long a member may take to respond before an applicant at the same address
// may replace it. A much shorter timeout could revoke the key of a member that is only slow.
const memberLivenessProbeTimeout = 2 * time.Second

// checkCanReplaceMember returns nil if an applicant at a member's address may take over that member's
// ID. That is the case if the member is down, and has evidently restarted without its data folder.
func (s *joinTokenService) checkCanReplaceMember(ctx context.Context, m raftnode.Member, req *api.AdmitRequest) error {
	switch {
	case m.ID == s.cfg.ID || s.isMemberAlive(ctx, m):
		return status.Errorf(codes.AlreadyExists, "coordinator %s runs at %s: give this one its own address with --listen or --advertise", m.ID, m.Address)
	case m.RaftAddress != m.Address:
		return status.Errorf(codes.AlreadyExists, "%s is the address of coordinator %s, which has separate ports: start it as before, or remove it first with `coordinator cluster remove %[2]s`", m.Address, m.ID)
	case req.ExactName && req.Name != m.ID:
		return status.Errorf(codes.AlreadyExists, "%s is the address of coordinator %s: take its place with --id %[2]s, or remove it first with `coordinator cluster remove %[2]s`", m.Address, m.ID)
	}
	// If the call itself has timed out, the failed probe does not prove that the member is down.
	if err := ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	return nil
}

// isMemberAlive reports whether the coordinator at a member's address responds with that member's ID.
func (s *joinTokenService) isMemberAlive(ctx context.Context, m raftnode.Member) bool {
	conn, err := s.peerConns.getConn(m.Address)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, memberLivenessProbeTimeout)
	defer cancel()
	resp, _ := api.NewReplicasClient(conn).Held(ctx, &api.HeldRequest{}) // resp is nil after an error
	return resp.GetReplica() == m.ID
}

func (s *joinTokenService) isMember(id string) bool {
	return slices.ContainsFunc(s.members(), func(m raftnode.Member) bool { return m.ID == id })
}

// takenKeyNames is a snapshot of the names that are taken or reserved. An applicant whose join token
// is not personal cannot get these names for its TLS key.
type takenKeyNames struct {
	takenIdentities   []keys.Identity   // the holders of valid keys and of personal tokens
	takenReasonByName map[string]string // for each taken name, an error message with advice
	jobOwners         map[string]bool   // the names that own jobs or sweeps
	// preRestoreCoordinators is true for the names that coordinators had before the cluster was
	// restored from a backup, unless another key has received the name since.
	preRestoreCoordinators map[string]bool
	tokenRecordsLost       bool // the cluster was restored from a backup without token and key records
}

func (s *joinTokenService) collectTakenKeyNames(state *api.TokenState) takenKeyNames {
	r := takenKeyNames{takenReasonByName: map[string]string{}, jobOwners: s.replica.FSM().JobOwnerNames(), preRestoreCoordinators: map[string]bool{}, tokenRecordsLost: s.replica.FSM().TokenRecordsLostInRestore()}
	markTaken := func(role keys.Role, name, reason string) {
		r.takenIdentities, r.takenReasonByName[name] = append(r.takenIdentities, keys.Identity{Role: role, Name: name}), reason
	}
	for _, t := range unspentPersonalTokens(state) {
		if !isTokenExpired(t) {
			markTaken(keys.Role(t.Role), t.Name, nameTakenByPersonMessage(t.Name))
		}
	}
	for _, k := range state.Keys {
		r.preRestoreCoordinators[k.Name] = k.Former
		switch role := keys.Role(k.Role); {
		case k.Former || s.cfg.Keys.Revoked(k.Serial):
		case isHumanRole(role):
			markTaken(role, k.Name, nameTakenByPersonMessage(k.Name))
		default:
			markTaken(role, k.Name, fmt.Sprintf("is taken by a %s: choose another one, or free it with `coordinator cluster evict %s`", role, k.Name))
		}
	}
	for _, m := range s.members() {
		markTaken(keys.Coordinator, m.ID, fmt.Sprintf("is taken by the coordinator at %s: choose another one, or free it with `coordinator cluster remove %s` and `coordinator cluster evict %[2]s`", m.Address, m.ID))
	}
	markTaken(keys.Admin, caAdminIdentityName, "is reserved: choose another one")
	return r
}

func nameTakenByPersonMessage(name string) string {
	return fmt.Sprintf("is taken: choose another one; if it is yours, run `coordinator token create --name %s` where you are logged in, or ask an admin to", name)
}

// maxKeyNameSuffix bounds the search for a free name of the form name_2, name_3 and so on. The search
// needs a bound, because no suffix helps if a worker's key covers all names with that prefix.
const maxKeyNameSuffix = 100_000

// chooseFreeName returns the wanted name if it is free. Otherwise it appends the lowest number that
// makes the name free, or returns an error if exactNameOnly is true.
func (r takenKeyNames) chooseFreeName(wanted keys.Identity, exactNameOnly bool) (assignedKeyName, error) {
	id := wanted
	for n := 2; n < maxKeyNameSuffix; n++ {
		switch {
		case r.takenReasonByName[id.Name] != "" || slices.ContainsFunc(r.takenIdentities, id.Collides):
		case r.isPreRestoreCoordinator(id, exactNameOnly):
			return assignedKeyName{id.Name, keyNameOfReplacedCoordinator}, nil
		case !r.jobOwners[id.Name] && !r.preRestoreCoordinators[id.Name]:
			return assignedKeyName{id.Name, keyNameUnused}, nil
		}
		if exactNameOnly {
			break
		}
		suffix := "_" + strconv.Itoa(n)
		id.Name = wanted.Name[:min(len(wanted.Name), keys.MaxName-len(suffix))] + suffix
	}
	return assignedKeyName{}, status.Errorf(codes.AlreadyExists, "the name %s %s", wanted.Name, r.unavailableReason(wanted))
}

// isPreRestoreCoordinator reports whether an applicant is a coordinator that was a member before the
// cluster was restored from a backup. Such a coordinator gets its name back, even if the name owns
// jobs. If the backup had no key records, an explicit --id is the only evidence.
func (r takenKeyNames) isPreRestoreCoordinator(id keys.Identity, exactNameOnly bool) bool {
	former, known := r.preRestoreCoordinators[id.Name]
	mayBeUnrecorded := !known && r.tokenRecordsLost && exactNameOnly
	return id.Role == keys.Coordinator && (former || mayBeUnrecorded)
}

// unavailableReason explains why an applicant cannot have a name, and what to do instead.
func (r takenKeyNames) unavailableReason(id keys.Identity) string {
	switch i := slices.IndexFunc(r.takenIdentities, id.Collides); {
	case r.takenReasonByName[id.Name] != "":
		return r.takenReasonByName[id.Name]
	case i >= 0:
		return fmt.Sprintf("is too close to that of %v: choose one that begins differently", r.takenIdentities[i])
	case r.preRestoreCoordinators[id.Name]:
		return "is taken by a coordinator from before the restore: choose another one"
	}
	return fmt.Sprintf("owns jobs: choose another one; if they are yours, ask an admin for a token from `coordinator token create --name %s`", id.Name)
}
