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
	"convoy/internal/system/coalesce"
	"convoy/keys"
)

// keysEvery is how often a coordinator looks at its key's folder, and renews the key if that is due.
const keysEvery = 6 * coalesce.Period

// keyService answers the calls of api.Keys.
type keyService struct {
	api.UnimplementedKeysServer
	*node
	tokens *tokenService
}

var errNoKeys = status.Error(codes.FailedPrecondition, "this cluster has no keys: start its processes with --tls")

func (s *keyService) Refresh(ctx context.Context, req *api.RefreshRequest) (reply *api.RefreshResponse, err error) {
	if s.cfg.Keys == nil {
		return nil, errNoKeys
	}
	reply = &api.RefreshResponse{Revocations: s.cfg.Keys.Revocations()}
	if req.GetRenew() {
		if reply.Renewal, err = s.cfg.Keys.Renewal(keys.PeerOf(ctx).State.PeerCertificates); err != nil {
			return nil, status.Error(codes.Unauthenticated, err.Error())
		}
	}
	return reply, nil
}

func (s *keyService) Revoke(ctx context.Context, req *api.KeysRevoke) (*api.RevokeResponse, error) {
	if s.cfg.Keys == nil {
		return nil, errNoKeys
	}
	serials, err := s.cfg.Keys.Listed(req.GetList())
	if err != nil {
		return nil, invalid(err)
	}
	if slices.ContainsFunc(s.replica.FSM().Revocations(), func(known []byte) bool { return bytes.Equal(known, req.List) }) {
		return &api.RevokeResponse{}, nil
	}
	s.tokens.naming.Lock()
	defer s.tokens.naming.Unlock()
	if err := s.tokens.endDerived(ctx, serials); err != nil {
		return nil, err
	}
	return &api.RevokeResponse{}, s.revoke(ctx, req.List)
}

// revoke adds a checked list of revoked keys to the log.
func (s *node) revoke(ctx context.Context, list []byte) error {
	if err := s.propose(ctx, &api.Entry{Body: &api.Entry_KeysRevoke{KeysRevoke: &api.KeysRevoke{List: list}}}); err != nil {
		return err
	}
	_ = s.replica.Fresh(ctx) // followers learn of a commit with the next entry
	return nil
}

// openKeys makes sure that the key is this coordinator's. The data folder has a copy of the log's
// revocations, because they must hold before Raft has said what is committed.
func (s *keyService) openKeys() error {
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
	s.refreshKey()
	return ring.Valid(keys.Coordinator)
}

func (s *keyService) refreshKey() {
	if err := s.cfg.Keys.Refresh(); err != nil {
		s.seldom.Warn("refresh the key", zap.Error(err))
	}
}

// tendKeys applies the log's revocations and renews the key, until ctx ends or the key is revoked.
func (s *keyService) tendKeys(ctx context.Context) error {
	next := coalesce.After(keysEvery)
	for applied := 0; ; {
		changed := s.replica.Changed()
		if lists := s.replica.FSM().Revocations(); len(lists) > applied {
			for _, list := range lists[applied:] {
				_ = s.cfg.Keys.Revoke(list) // the log may have lists of an earlier authority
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
			next = coalesce.After(keysEvery)
			s.refreshKey()
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *node) refusedKey(from net.Addr, err error) {
	s.cfg.Metrics.Refused("unknown", "key")
	s.seldom.Warn("connection refused", zap.Stringer("from", from), zap.Error(err))
}
