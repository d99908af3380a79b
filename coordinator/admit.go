package coordinator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/admission"
	"convoy/keys"
	"convoy/ps/control"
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
	s.naming.Lock()
	defer s.naming.Unlock()
	for ctx.Err() == nil { // the log drops a use if another one comes first
		state, issuer, err := s.issuer()
		if err != nil {
			return nil, err
		}
		issued := control.Key(state, request.Serial())
		if err := checkToken(t, issuer, state, issued, s.replica.FSM().TokenRecordsLost()); err != nil {
			return nil, err
		}
		if issued != nil {
			return s.issue(issuer, issued, request)
		}
		if req.NeedsRoutes && !s.links.hasRoutes {
			return nil, status.Error(codes.InvalidArgument, "this cluster has no embedded NATS servers with routes: give the new coordinator the --nats of the others")
		}
		name, err := s.chooseName(ctx, state, t, req)
		if err != nil {
			return nil, err
		}
		key := &api.KeyRecord{Name: name.text, Role: string(t.Role), Serial: request.Serial(), Token: t.ID}
		use := &api.TokenUse{Token: t.Record(), Key: key, KeysBefore: uint64(len(state.Keys)), UnlessOwner: name.claim == unclaimed && s.replica.FSM().HasLogVersion(control.PeopleVersion)}
		if name.claim == replacing {
			if err := s.evict(ctx, name.text); err != nil {
				return nil, err
			}
		}
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokenUse{TokenUse: use}}); err != nil {
			return nil, err
		}
	}
	return nil, status.FromContextError(ctx.Err()).Err()
}

// checkToken returns why a token admits no key. issued is the applicant's key from an earlier
// request, or nil. lost is FSM.TokenRecordsLost.
func checkToken(t admission.Token, issuer keys.Issuer, state *api.TokenState, issued *api.KeyRecord, lost bool) error {
	known, used := control.Token(state, t.ID)
	newToken := fmt.Sprintf("ask an admin for a new one from `coordinator token create --role %s`", t.Role)
	if known.GetName() != "" {
		newToken = fmt.Sprintf("get a new one from `coordinator token create --name %s`, as that person or as an admin", known.Name)
	}
	var why string
	switch {
	case !t.Verify(issuer):
		why = "is wrong: copy it again, or " + newToken
	case known.GetRevoked():
		why = "is revoked: " + newToken
	case time.Now().After(t.Expires):
		why = fmt.Sprintf("expired at %s UTC: %s", t.Expires.UTC().Format(time.DateTime), newToken)
	case known == nil && t.Origin() == admission.Recorded:
		why = "was made by another cluster with the same authority, or after the backup that this cluster was restored from: check the address, or " + newToken
	case known == nil && t.Origin() == admission.Unmarked && lost:
		why = "may have been revoked or used up, because this cluster was restored from a backup without the records of its tokens: " + newToken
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
	if answer.Certificate, answer.Renewer, err = s.cfg.Keys.Issue(issuer, id, request); err != nil {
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
