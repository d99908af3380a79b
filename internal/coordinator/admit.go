package coordinator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/admission"
	"convoy/keys"
	"convoy/ps/control"
)

// forwardTokenRedemption sends the request of an applicant, a process that wants a TLS key for its join
// token, to the leader. It calls this coordinator's own gRPC API, which forwards the call.
func (e *netEndpoints) forwardTokenRedemption(ctx context.Context, req *api.AdmitRequest) *api.AdmitResponse {
	conn, err := e.peerConns.getConn(e.Addr())
	var resp *api.AdmitResponse
	if err == nil {
		resp, err = api.NewTokensClient(conn).Admit(ctx, req)
	}
	if err != nil {
		// Other errors are worth a retry: a cluster that is starting may get its certificate authority
		// soon.
		final := slices.Contains([]codes.Code{codes.PermissionDenied, codes.InvalidArgument, codes.AlreadyExists}, status.Code(err))
		return &api.AdmitResponse{Refusal: status.Convert(err).Message(), Retry: !final}
	}
	return resp
}

// Admit issues a TLS certificate to an applicant that presents a valid join token. A repeated request
// gets the same certificate, and does not count as another use of the token.
func (s *joinTokenService) Admit(ctx context.Context, req *api.AdmitRequest) (*api.AdmitResponse, error) {
	t, err := admission.ParseToken(req.GetToken())
	if err != nil {
		return nil, invalidArgument(err)
	}
	request, err := keys.ParseRequest(req.GetSigningRequest())
	if err != nil {
		return nil, invalidArgument(err)
	}
	s.keyNamesMu.Lock()
	defer s.keyNamesMu.Unlock()
	// The FSM ignores a TokenUse entry if another key was issued first, so loop until the key is
	// recorded.
	for ctx.Err() == nil {
		state, issuer, err := s.tokenStateAndIssuer()
		if err != nil {
			return nil, err
		}
		issued := control.FindIssuedKey(state, request.Serial())
		if err := checkJoinToken(t, issuer, state, issued, s.replica.FSM().TokenRecordsLostInRestore()); err != nil {
			return nil, err
		}
		if issued != nil {
			return s.issueCertificate(issuer, issued, request)
		}
		if req.NeedsRoutes && !s.endpoints.acceptsNATSRoutes {
			return nil, status.Error(codes.InvalidArgument, "this cluster has no embedded NATS servers with routes: give the new coordinator the --nats of the others")
		}
		name, err := s.chooseKeyName(ctx, state, t, req)
		if err != nil {
			return nil, err
		}
		key := &api.KeyRecord{Name: name.name, Role: string(t.Role), Serial: request.Serial(), Token: t.ID}
		use := &api.TokenUse{Token: t.PublicRecord(), Key: key, KeysBefore: uint64(len(state.Keys)), UnlessOwner: name.grantReason == keyNameUnused}
		if name.grantReason == keyNameOfReplacedCoordinator {
			if err := s.revokeCredentialsByName(ctx, name.name); err != nil {
				return nil, err
			}
		}
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokenUse{TokenUse: use}}); err != nil {
			return nil, err
		}
	}
	return nil, status.FromContextError(ctx.Err()).Err()
}

// checkJoinToken returns a PermissionDenied error if the join token t does not entitle the applicant to a
// key. previouslyIssued is the key that an earlier request of the applicant got, or nil. tokenRecordsLost is
// true if the cluster was restored from a backup without token records.
func checkJoinToken(t admission.Token, issuer keys.Issuer, state *api.TokenState, previouslyIssued *api.KeyRecord, tokenRecordsLost bool) error {
	known, used := control.FindJoinToken(state, t.ID)
	advice := fmt.Sprintf("ask an admin for a new one from `coordinator token create --role %s`", t.Role)
	if known.GetName() != "" {
		advice = fmt.Sprintf("get a new one from `coordinator token create --name %s`, as that person or as an admin", known.Name)
	}
	var reason string
	switch {
	case !t.Verify(issuer):
		reason = "is wrong: copy it again, or " + advice
	case known.GetRevoked():
		reason = "is revoked: " + advice
	case time.Now().After(t.ExpiresAt):
		reason = fmt.Sprintf("expired at %s UTC: %s", t.ExpiresAt.UTC().Format(time.DateTime), advice)
	case known == nil && t.Origin() == admission.OriginRunningCluster:
		reason = "was made by another cluster with the same authority, or after the backup that this cluster was restored from: check the address, or " + advice
	case known == nil && t.Origin() == admission.OriginUnknown && tokenRecordsLost:
		reason = "may have been revoked or used up, because this cluster was restored from a backup without the records of its tokens: " + advice
	case previouslyIssued != nil && previouslyIssued.Role != string(t.Role):
		reason = "is for another role than the key that was sent with it: use an empty folder"
	case t.MaxUses > 0 && used >= uint32(t.MaxUses) && previouslyIssued.GetToken() != t.ID:
		reason = fmt.Sprintf("is used up (%d of %d uses): %s", used, t.MaxUses, advice)
	default:
		return nil
	}
	return status.Errorf(codes.PermissionDenied, "token %s %s", t.ID, reason)
}

// issueCertificate signs the certificate for a key that the Raft log has recorded. The response also
// lists the coordinators' addresses.
func (s *joinTokenService) issueCertificate(issuer keys.Issuer, k *api.KeyRecord, request keys.Request) (_ *api.AdmitResponse, err error) {
	if s.cfg.Keys.Revoked(k.Serial) {
		return nil, status.Errorf(codes.PermissionDenied, "the key of %s is revoked: remove its folder, and join again", k.Name)
	}
	id, resp := keys.Identity{Role: keys.Role(k.Role), Name: k.Name}, &api.AdmitResponse{Cluster: s.cfg.Cluster, Uid: s.replica.ClusterUID()}
	if resp.Certificate, resp.Renewer, err = s.cfg.Keys.Issue(issuer, id, request); err != nil {
		return nil, err
	}
	for _, m := range s.members() {
		if checkDialableAddress(m.Address) == nil {
			resp.Addresses = append(resp.Addresses, m.Address)
		}
	}
	s.writeAuditLog(id, "Admit", "token "+k.Token, nil)
	return resp, nil
}
