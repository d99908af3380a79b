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

// askLeaderToAdmit passes on a newcomer's request, by way of this coordinator's own forwarder.
func (s *links) askLeaderToAdmit(ctx context.Context, req *api.AdmitRequest) *api.AdmitResponse {
	conn, err := s.conns.to(s.Addr())
	var answer *api.AdmitResponse
	if err == nil {
		answer, err = api.NewTokensClient(conn).Admit(ctx, req)
	}
	if err != nil {
		// A cluster that starts may get its authority in a moment.
		final := slices.Contains([]codes.Code{codes.PermissionDenied, codes.InvalidArgument, codes.AlreadyExists}, status.Code(err))
		return &api.AdmitResponse{Refusal: status.Convert(err).Message(), Retry: !final}
	}
	return answer
}

const newToken = "ask for a new one from `coordinator token create`"

// Admit issues a key for a token. A repeated request gets the same key, and is not another use.
func (s *tokenService) Admit(ctx context.Context, req *api.AdmitRequest) (*api.AdmitResponse, error) {
	t, err := admission.ParseToken(req.GetToken())
	if err != nil {
		return nil, invalid(err)
	}
	request, err := keys.ParseRequest(req.GetSigningRequest())
	if err != nil {
		return nil, invalid(err)
	}
	for ctx.Err() == nil { // the log drops a use if another one comes first
		state, issuer, err := s.issuer()
		if err != nil {
			return nil, err
		}
		issued := control.Key(state, request.Serial())
		if err := checkToken(t, issuer, state, issued); err != nil {
			return nil, err
		}
		if issued != nil {
			return s.issue(issuer, issued, request)
		}
		if req.NeedsRoutes && !s.links.hasRoutes() {
			return nil, status.Error(codes.InvalidArgument, "this cluster has no embedded NATS servers with routes: give the new coordinator the --nats of the others")
		}
		name, err := s.freeName(state, keys.Identity{Role: t.Role, Name: req.Name}, req.ExactName)
		if err != nil {
			return nil, err
		}
		key := &api.KeyRecord{Name: name, Role: string(t.Role), Serial: request.Serial(), Token: t.ID}
		use := &api.TokenUse{Token: t.Record(), Key: key, KeysBefore: uint64(len(state.Keys))}
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokenUse{TokenUse: use}}); err != nil {
			return nil, err
		}
	}
	return nil, status.FromContextError(ctx.Err()).Err()
}

// checkToken returns why a token admits no key. issued is the applicant's key from an earlier
// request, or nil.
func checkToken(t admission.Token, issuer keys.Issuer, state *api.TokenState, issued *api.KeyRecord) error {
	var why string
	switch known, used := control.Token(state, t.ID); {
	case !t.Genuine(issuer):
		why = "is wrong: copy it again, or " + newToken
	case known.GetRevoked():
		why = "is revoked: " + newToken
	case time.Now().After(t.Expires):
		why = fmt.Sprintf("expired at %s UTC: %s", t.Expires.UTC().Format(time.DateTime), newToken)
	case issued != nil && issued.Role != string(t.Role):
		why = "is for another role than the key that was sent with it: use an empty folder"
	case t.Uses > 0 && used >= uint32(t.Uses) && issued.GetToken() != t.ID:
		why = fmt.Sprintf("is used up (%d of %d uses): %s", used, t.Uses, newToken)
	default:
		return nil
	}
	return status.Errorf(codes.PermissionDenied, "token %s %s", t.ID, why)
}

func (s *tokenService) issue(issuer keys.Issuer, k *api.KeyRecord, request keys.Request) (_ *api.AdmitResponse, err error) {
	if s.cfg.Keys.Revoked(k.Serial) {
		return nil, status.Errorf(codes.PermissionDenied, "the key of %s is revoked: remove its folder, and join again", k.Name)
	}
	id, answer := keys.Identity{Role: keys.Role(k.Role), Name: k.Name}, &api.AdmitResponse{Cluster: s.cfg.Cluster, Uid: s.replica.UID()}
	if answer.Certificate, answer.Renewer, err = issuer.Issue(id, request); err != nil {
		return nil, err
	}
	for _, m := range s.members() {
		if reachableAddress(m.Address) == nil {
			answer.Addresses = append(answer.Addresses, m.Address)
		}
	}
	s.audit(id, "Admit", "token "+k.Token, nil)
	return answer, nil
}

// mostNamesakes bounds the search for a free name. Adding a number does not help a name that a
// worker's key covers.
const mostNamesakes = 100_000

// freeName returns the wanted name, or that with a number. A name must mean one holder.
func (s *tokenService) freeName(state *api.TokenState, wanted keys.Identity, exact bool) (string, error) {
	if err := wanted.Check(); err != nil {
		return "", invalid(err)
	}
	holders, taken := []keys.Identity{{Role: keys.Admin, Name: "authority"}}, map[string]bool{}
	for _, k := range state.Keys {
		if !s.cfg.Keys.Revoked(k.Serial) {
			holders, taken[k.Name] = append(holders, keys.Identity{Role: keys.Role(k.Role), Name: k.Name}), true
		}
	}
	for _, m := range s.members() {
		holders = append(holders, keys.Identity{Role: keys.Coordinator, Name: m.ID})
	}
	for n, id := 2, wanted; n < mostNamesakes; n++ {
		if !taken[id.Name] && !slices.ContainsFunc(holders, id.Collides) {
			return id.Name, nil
		}
		if exact {
			break
		}
		suffix := "_" + strconv.Itoa(n)
		id.Name = wanted.Name[:min(len(wanted.Name), keys.MaxName-len(suffix))] + suffix
	}
	return "", status.Errorf(codes.AlreadyExists, "the name %s is taken, or too close to one that is: choose another one, or free it with `coordinator cluster evict`", wanted.Name)
}

func (s *tokenService) isMember(id string) bool {
	return slices.ContainsFunc(s.members(), func(m raftnode.Member) bool { return m.ID == id })
}
