package objects

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"convoy/internal/system/sleep"
)

const (
	renewEarly   = 5 * time.Minute // before credentials end, but not in the first half of their life
	renewPause   = time.Second     // after a source had nothing new
	renewTimeout = time.Minute
	trialTime    = 5 * time.Second // see lease.trial
)

// A lease is one set of credentials. It has no keys if requests are anonymous.
type lease struct {
	keys   aws.Credentials
	source source
	// trial is the time until which a refusal is not blamed on the credentials' age, unless the server
	// has accepted them. So a lack of rights does not make every request ask the source.
	trial    time.Time
	accepted atomic.Bool
}

// keyring holds a client's credentials, and renews them.
//
// The SDK's cache does not suffice. Its fixed window renews short-lived credentials for every request,
// it drops valid credentials when a renewal fails, and it never reads a profile's files again.
type keyring struct {
	wait     time.Duration // Config.Renewal
	settings string        // the variables that choose the source

	lock     sync.Mutex
	held     *lease        // nil before the first request
	due, end time.Time     // of held's renewal and life; zero if unknown
	running  chan struct{} // closed when the renewal ends; nil if none runs
	stale    time.Time     // when a renewal last gave nothing new; zero if the last one did
	failure  error         // of the last renewal; its text may quote credentials
	lapse    time.Time     // since when requests wait for credentials
	worked   bool          // the server has accepted some credentials
	sessions bool          // the last ones that it accepted were temporary
}

// lastAccepted has the credentials that last worked in this process. A command makes several clients,
// and their source may fail between two of them.
var lastAccepted atomic.Pointer[accepted]

type accepted struct {
	*lease
	settings string
}

// current returns the credentials for a request. It waits for their source only if they have ended.
// If the source fails, the old ones remain, and the server decides about them.
func (k *keyring) current(ctx context.Context) (*lease, error) {
	k.lock.Lock()
	held, now := k.held, time.Now()
	if held == nil || passed(k.end, now) && k.stale.Before(k.end) {
		return k.await(ctx, false)
	}
	if passed(k.due, now) {
		k.start(ctx, false)
	}
	k.lock.Unlock()
	return held, nil
}

func passed(t, now time.Time) bool { return !t.IsZero() && !now.Before(t) }

// replace returns the newest credentials after the server has refused some. They may be the same.
// expired says that their age seems to be the reason.
func (k *keyring) replace(ctx context.Context, refused *lease, expired bool) (*lease, error) {
	k.lock.Lock()
	held := k.held
	lapsed := expired || k.failure != nil && !held.source.lastResort
	onTrial := !lapsed && !held.accepted.Load() && time.Now().Before(held.trial)
	justAsked := lapsed && k.running == nil && time.Since(k.stale) < renewPause
	if held != refused || held.source.fixed || onTrial || justAsked {
		k.lock.Unlock()
		return held, nil
	}
	return k.await(ctx, true)
}

// await returns the credentials after a renewal. It releases the lock, which the caller holds.
func (k *keyring) await(ctx context.Context, refused bool) (*lease, error) {
	done := k.start(ctx, refused)
	k.lock.Unlock()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-done:
	}
	k.lock.Lock()
	defer k.lock.Unlock()
	return k.held, nil
}

// start begins a renewal unless one runs. It outlives the request, because others need its result.
// The caller holds the lock.
func (k *keyring) start(ctx context.Context, refused bool) <-chan struct{} {
	if k.running != nil {
		return k.running
	}
	k.running = make(chan struct{})
	old := k.held
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewTimeout)
		defer cancel()
		next, err := fetch(ctx, old)
		if err != nil && old == nil && !next.source.lastResort { // a failure must not make requests anonymous
			if last := lastAccepted.Load(); last != nil && last.settings == k.settings {
				next = &lease{keys: last.keys, source: last.source}
				k.accept(next)
			} else if sleep.For(ctx, firstPause) {
				next, err = fetch(ctx, nil)
			}
		}
		if refused || next.source.lastResort { // the search for an instance's role takes seconds
			next.trial = time.Now().Add(trialTime)
		}
		k.keep(next, err)
	}()
	return k.running
}

// fetch asks the source. If that fails, the lease has no keys.
func fetch(ctx context.Context, old *lease) (*lease, error) {
	loaded, err := load(ctx)
	if err != nil {
		return &lease{source: profileKeys}, err
	}
	next := &lease{source: sourceOf(loaded.Credentials)}
	switch {
	case next.source == unsigned:
		return next, nil
	case next.source.lastResort && old != nil && old.keys.HasKeys() && !old.source.lastResort:
		// A file that is being rewritten may be empty. The instance's role would be another identity.
		return next, errors.New("the profile has no credentials")
	}
	keys, err := loaded.Credentials.Retrieve(ctx)
	if err == nil {
		next.keys = keys
	}
	return next, err
}

// keep ends a renewal, and plans the next.
func (k *keyring) keep(next *lease, err error) {
	k.lock.Lock()
	defer k.lock.Unlock()
	now := time.Now()
	if err == nil {
		k.end = time.Time{}
		if next.keys.CanExpire && next.keys.Expires.After(now) { // otherwise this machine's clock may be wrong
			k.end = next.keys.Expires
		}
	}
	k.failure, k.stale, k.due = err, now, time.Time{}
	pause := renewPause
	if k.held == nil || err == nil && !sameKeys(next.keys, k.held.keys) {
		k.held, k.stale, pause = next, time.Time{}, 0
	} else {
		k.held.trial = next.trial
	}
	if !k.end.IsZero() {
		left := k.end.Sub(now)
		k.due = now.Add(max(left/2, left-renewEarly, pause))
	}
	close(k.running)
	k.running = nil
}

func sameKeys(a, b aws.Credentials) bool {
	return a.AccessKeyID == b.AccessKeyID && a.SecretAccessKey == b.SecretAccessKey && a.SessionToken == b.SessionToken
}

// accept records that the server has served a request.
func (k *keyring) accept(l *lease) {
	if !l.accepted.Swap(true) && l.keys.HasKeys() {
		lastAccepted.Store(&accepted{l, k.settings})
	}
	k.lock.Lock()
	defer k.lock.Unlock()
	k.lapse, k.worked = time.Time{}, k.worked || l.keys.HasKeys()
	k.sessions = l.keys.SessionToken != ""
}

// forgotten reports whether the server rejects credentials although temporary ones have worked. They have
// probably expired, or another program is halfway through writing new ones.
func (k *keyring) forgotten(a answer) bool {
	k.lock.Lock()
	defer k.lock.Unlock()
	return k.sessions && a.rejects()
}

// hasEnded reports whether credentials are past their end by this machine's clock.
func (k *keyring) hasEnded(l *lease) bool {
	k.lock.Lock()
	defer k.lock.Unlock()
	if l == k.held {
		return passed(k.end, time.Now())
	}
	return l.keys.Expired()
}

// lastFailure returns the error of the last renewal, or nil.
func (k *keyring) lastFailure() error {
	k.lock.Lock()
	defer k.lock.Unlock()
	return k.failure
}

// patience returns how much longer new credentials may be expected. The time counts from the first
// call since a request succeeded, and is shared by all requests.
func (k *keyring) patience() time.Duration {
	k.lock.Lock()
	defer k.lock.Unlock()
	if k.lapse.IsZero() {
		k.lapse = time.Now()
	}
	wait := k.wait
	if !k.worked {
		wait = min(wait, firstPatience)
	}
	return wait - time.Since(k.lapse)
}
