package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/keys"
)

// ErrKeyRefused is among the errors of RefreshKey if a coordinator does not accept the key.
var ErrKeyRefused = errors.New("the cluster refuses this key, which is revoked or has expired: ask an admin for a new one, or for a token")

// RefreshKey learns from each coordinator which keys are revoked, and renews the client's own if
// that is due. Coordinators that do not answer are skipped.
func (c *Client) RefreshKey(ctx context.Context) error {
	if c.keys == nil {
		return nil
	}
	errs := []error{c.keys.Refresh()}
	for _, r := range c.replicas() {
		one, cancel := context.WithTimeout(ctx, learnTimeout)
		answer, err := r.Refresh(one, &api.RefreshRequest{Renew: c.keys.Due()})
		cancel()
		if trouble := keyTrouble(err); trouble == ErrKeyRefused.Error() {
			errs = append(errs, fmt.Errorf("%s: %w", r.address, ErrKeyRefused))
		} else if trouble != "" {
			errs = append(errs, fmt.Errorf("%s: %s", r.address, trouble))
		}
		errs = append(errs, c.keys.Revoke(answer.GetRevocations()...))
		if len(answer.GetRenewal()) > 0 {
			errs = append(errs, c.keys.Install(answer.Renewal))
		}
	}
	return errors.Join(errs...)
}

const keysEvery = 5 * time.Second

// KeepKey calls RefreshKey every five seconds until ctx ends, and reports each new error.
func (c *Client) KeepKey(ctx context.Context, report func(error)) {
	if c.keys == nil {
		return
	}
	last := ""
	every(ctx, keysEvery, func() {
		err := c.RefreshKey(ctx)
		if err != nil && err.Error() != last {
			report(err)
		}
		last = fmt.Sprint(err)
	})
}

// Revoke makes the cluster refuse the keys on an authority's lists. It needs an admin's key.
func (c *Client) Revoke(ctx context.Context, lists [][]byte) error {
	for _, list := range lists {
		if _, err := call(ctx, c, c.timeout, replica.Revoke, &api.KeysRevoke{List: list}); err != nil {
			return err
		}
	}
	return nil
}

// onBehalf adds the person of Options.OnBehalf to each call.
type onBehalf func(context.Context) keys.Identity

func (person onBehalf) RequireTransportSecurity() bool { return person != nil }

func (person onBehalf) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if person == nil {
		return nil, nil
	}
	who := person(ctx)
	if who.Role != keys.User && who.Role != keys.Admin {
		return nil, status.Error(codes.Unauthenticated, "the call names no user or admin")
	}
	return map[string]string{keys.CallerHeader: who.String()}, nil
}

// keyTrouble explains an error that keys have caused, or returns "". gRPC keeps only its text.
func keyTrouble(err error) string {
	if err == nil {
		return ""
	}
	reason := shortReason(err)
	_, own, _ := strings.Cut(reason, "authentication handshake failed: ")
	switch {
	case strings.Contains(own, " key"):
		return own
	case strings.Contains(reason, "tls: bad certificate"):
		return ErrKeyRefused.Error()
	case strings.Contains(reason, "frame too large"):
		return errNeedsKey.Error()
	}
	return ""
}
