package joining

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/admission"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
	"convoy/keys"
)

// Application is a request for a key.
type Application struct {
	Dir       string // for the key
	Addresses []string
	Token     admission.Token
	Name      string // the key's name; "" means Suggested, with a number if that is taken
	Suggested string
	Routes    bool   // the applicant is a coordinator with an embedded NATS server
	Advertise string // a coordinator's own address, or else that of its listener
	// Log is told why no coordinator has admitted the applicant yet. It may be nil.
	Log *zap.Logger
}

const retryEvery = 500 * time.Millisecond

// Join returns the folder's membership, and uses the token unless the folder has a key that the
// cluster accepts. It tries until ctx ends or a coordinator refuses. local is this machine's IP
// address on the way to the cluster, if the token was used.
func (a Application) Join(ctx context.Context) (m *Membership, local string, err error) {
	unlock, err := lock(ctx, a.Dir)
	if err != nil {
		return nil, "", err
	}
	defer unlock()
	if m, _ = Load(a.Dir); m != nil && a.holdsKey(ctx, m) { // a damaged file is replaced
		m.Typed, m.Token = a.Addresses, a.keptToken()
		return m, "", m.Save()
	}
	applicant, err := keys.Apply(a.Dir, a.Token.CAPin)
	if err != nil {
		return nil, "", failure.Usage(err)
	}
	request := &api.AdmitRequest{Token: a.Token.TextWithSecret(), Name: cmp.Or(a.Name, keys.NameFrom(a.Suggested)), ExactName: a.Name != "", NeedsRoutes: a.Routes, Address: a.Advertise}
	if request.SigningRequest, err = applicant.Request(); err != nil {
		return nil, "", err
	}
	answer, local, err := a.redeem(ctx, applicant, request)
	if err != nil {
		return nil, "", err
	}
	m = &Membership{Dir: a.Dir, Cluster: answer.Cluster, Identity: answer.Uid, Token: a.keptToken(), Typed: a.Addresses, Learned: answer.Addresses}
	return m, local, m.Save()
}

// keptToken returns the token's ID if a service repeats it at each start.
func (a Application) keptToken() string { return text.If(a.Token.Role == keys.Worker, a.Token.ID) }

// holdsKey keeps a key while the cluster is down, so that the same command can restart a process.
func (a Application) holdsKey(ctx context.Context, m *Membership) bool {
	ring, err := keys.Open(a.Dir)
	if err != nil || ring.Pin() != a.Token.CAPin || ring.Valid(a.Token.Role) != nil || a.Name != "" && ring.Self().Name != a.Name {
		return false
	}
	refused, foreign := a.try(ctx, m, ring)
	return !refused && !foreign
}

// Displaces returns the holder of the folder's key, if that has another role than the token and may
// still work.
func (a Application) Displaces(ctx context.Context) (holder keys.Identity, is bool) {
	m, _ := Load(a.Dir) // a damaged file is replaced
	ring, err := keys.Open(a.Dir)
	if m == nil || err != nil || ring.Valid(keys.Roles()...) != nil || ring.Self().Role == a.Token.Role {
		return keys.Identity{}, false
	}
	if ring.Pin() != a.Token.CAPin {
		return ring.Self(), true
	}
	refused, _ := a.try(ctx, m, ring)
	return ring.Self(), !refused
}

// try reports whether the coordinators at the addresses refuse a key, or belong to another cluster
// while the token is new.
func (a Application) try(ctx context.Context, m *Membership, ring *keys.Ring) (refused, foreign bool) {
	cl, err := client.Dial(strings.Join(a.Addresses, ","), m.Pin(client.Options{Keys: ring, Timeout: probeLimit, FailFast: true}))
	if err != nil {
		return true, false
	}
	defer func() { _ = cl.Close() }() // it has changed nothing
	if errors.Is(cl.RefreshKey(ctx), client.ErrKeyRefused) {
		return true, false
	}
	return false, m.Token != a.Token.ID && errors.Is(cl.Learn(ctx), client.ErrOtherCluster)
}

// redeem gives up only if all addresses refuse, since one of them may have passed to another server.
func (a Application) redeem(ctx context.Context, applicant *keys.Applicant, request *api.AdmitRequest) (*api.AdmitResponse, string, error) {
	seldom := logs.Seldom(cmp.Or(a.Log, zap.NewNop()), time.Minute)
	for last := error(nil); ; {
		var refusal, trouble error
		for _, address := range a.Addresses {
			answer, local, err := admission.RedeemToken(ctx, address, applicant, request)
			switch _, refused := errors.AsType[admission.NonRetryableError](err); {
			case err == nil:
				return answer, local, nil
			case errors.Is(err, admission.ErrDenied):
				return nil, "", failure.Usage(err)
			case refused:
				refusal = cmp.Or(refusal, err)
			case ctx.Err() == nil || last == nil:
				trouble = cmp.Or(trouble, err)
			}
		}
		last = cmp.Or(trouble, last)
		if trouble == nil && refusal != nil {
			return nil, "", failure.Usage(refusal)
		}
		if ctx.Err() == nil {
			seldom.Warn("waiting to join", zap.Error(last), zap.String("advice",
				"this process keeps trying; if no coordinator runs at that address, start one; if it has moved or was replaced, use the line from `coordinator token create --role "+string(a.Token.Role)+"`"))
		}
		if !sleep.For(ctx, retryEvery) {
			return nil, "", fmt.Errorf("no coordinator has answered the token (%v): check the address, and that a firewall lets its port through: %w", last, ctx.Err())
		}
	}
}

// lock lets only one of several workers that start together use the token.
func lock(ctx context.Context, dir string) (unlock func(), err error) {
	err = os.MkdirAll(dir, 0o700)
	var f *os.File
	if err == nil {
		f, err = os.OpenFile(filepath.Join(dir, "join.lock"), os.O_RDWR|os.O_CREATE, 0o600)
	}
	if err != nil {
		return nil, failure.Usagef("folder for the key: %w: set %s, or --store for a coordinator, to one that this user may write", err, keys.ConfigVariable)
	}
	if errors.Is(platform.AwaitLock(ctx, f), platform.ErrLocked) { // a file system without locks goes on
		return nil, errors.Join(ctx.Err(), f.Close())
	}
	return func() { _ = f.Close() }, nil // nothing was written
}

// MachineName returns this machine's name without its domain.
func MachineName() string {
	name, _ := os.Hostname() // "" if it fails
	name, _, _ = strings.Cut(name, ".")
	return name
}
