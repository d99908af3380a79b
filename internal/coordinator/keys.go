package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

// tlsKeyRefreshInterval is how often a coordinator rereads its TLS key's folder, and renews the key if
// that is due. It is a multiple of sleep.IdleTick, so that the check causes no extra wake-up in an
// idle process.
const tlsKeyRefreshInterval = 6 * sleep.IdleTick

// tlsKeyService implements the gRPC service api.KeysServer, which renews and revokes TLS keys. It also keeps
// this coordinator's own key current.
type tlsKeyService struct {
	api.UnimplementedKeysServer
	*serviceBase
	tokens *joinTokenService
}

var errTLSDisabled = status.Error(codes.FailedPrecondition, "this cluster has no keys: start its processes without --insecure, and beyond loopback with --tls")

func (s *tlsKeyService) Refresh(ctx context.Context, req *api.RefreshRequest) (reply *api.RefreshResponse, err error) {
	if s.cfg.Keys == nil {
		return nil, errTLSDisabled
	}
	reply = &api.RefreshResponse{Revocations: s.cfg.Keys.Revocations()}
	if req.GetRenew() {
		if reply.Renewal, err = s.cfg.Keys.Renewal(keys.PeerOf(ctx).State.PeerCertificates); err != nil {
			return nil, status.Error(codes.Unauthenticated, err.Error())
		}
	}
	return reply, nil
}

func (s *tlsKeyService) Revoke(ctx context.Context, req *api.KeysRevoke) (*api.RevokeResponse, error) {
	if s.cfg.Keys == nil {
		return nil, errTLSDisabled
	}
	serials, err := s.cfg.Keys.Listed(req.GetList())
	if err != nil {
		return nil, invalidArgument(err)
	}
	if slices.ContainsFunc(s.replica.FSM().KeyRevocationLists(), func(known []byte) bool { return bytes.Equal(known, req.List) }) {
		return &api.RevokeResponse{}, nil
	}
	s.tokens.keyNamesMu.Lock()
	defer s.tokens.keyNamesMu.Unlock()
	if err := s.tokens.revokeDerivedCredentials(ctx, serials); err != nil {
		return nil, err
	}
	return &api.RevokeResponse{}, s.proposeRevocationList(ctx, req.List)
}

// proposeRevocationList adds a list of revoked TLS keys to the Raft log. The caller must have verified
// the list.
func (s *serviceBase) proposeRevocationList(ctx context.Context, list []byte) error {
	if err := s.propose(ctx, &api.Entry{Body: &api.Entry_KeysRevoke{KeysRevoke: &api.KeysRevoke{List: list}}}); err != nil {
		return err
	}
	_ = s.replica.ConfirmLeadership(ctx) // another Raft round tells the followers that the revocation is committed
	return nil
}

// checkOwnTLSKey returns an error unless the configured TLS key is valid and belongs to this coordinator.
// It first loads the data folder's copy of the revocation lists, because revocations must apply before
// Raft has replayed its log.
func (s *tlsKeyService) checkOwnTLSKey() error {
	ring := s.cfg.Keys
	if ring == nil {
		return nil
	}
	if self := ring.Self(); self != (keys.Identity{Role: keys.Coordinator, Name: s.cfg.ID}) {
		return fmt.Errorf("the key is that of %v, but this is coordinator %s: correct --id, or use the folder of `coordinator keys add DIR coordinator %[2]s`", self, s.cfg.ID)
	}
	if err := ring.LoadRevocations(s.cfg.Dir); err != nil {
		return fmt.Errorf("%w: remove that file; the log has its lists too", err)
	}
	s.refreshTLSKey()
	return ring.Valid(keys.Coordinator)
}

func (s *tlsKeyService) refreshTLSKey() {
	if err := s.cfg.Keys.Refresh(); err != nil {
		s.rateLimitedLog.Warn("refresh the key", zap.Error(err))
	}
}

// runKeyMaintenance applies the key revocations in the Raft log, and renews this coordinator's TLS key.
// It returns when ctx ends, or with an error when that key is revoked.
func (s *tlsKeyService) runKeyMaintenance(ctx context.Context) error {
	next := sleep.AfterTick(tlsKeyRefreshInterval)
	for applied := 0; ; {
		changed := s.replica.Changed()
		if lists := s.replica.FSM().KeyRevocationLists(); len(lists) > applied {
			for _, list := range lists[applied:] {
				_ = s.cfg.Keys.Revoke(list) // it fails for a list of a previous certificate authority
			}
			applied = len(lists)
			if err := s.cfg.Keys.SaveRevocations(s.cfg.Dir); err != nil {
				s.log.Warn("revocations not saved", zap.Error(err))
			}
			if err := s.cfg.Keys.Valid(keys.Coordinator); errors.Is(err, keys.ErrRevoked) {
				return err
			}
		}
		select {
		case <-changed:
		case <-next:
			next = sleep.AfterTick(tlsKeyRefreshInterval)
			s.refreshTLSKey()
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *serviceBase) onPeerTLSKeyRejected(from net.Addr, err error) {
	s.cfg.Metrics.CountRejectedCall("unknown", "key")
	s.rateLimitedLog.Warn("connection refused", zap.Stringer("from", from), zap.Error(err))
}
