package features

import (
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/digest"
)

const (
	// A worker's claims go to others once it has been silent for leastPatience, and for
	// patienceFactor times the longest that any delivery has taken.
	leastPatience  = 2 * time.Second
	patienceFactor = 3
	// leastClaim is the size to which claims shrink near the end, so that all workers end together.
	leastClaim = 4
	// downloadBytes is about the most that one call downloads.
	downloadBytes = 2 << 20
)

// A pass divides the examples of some shelves among workers, and collects their features.
type pass struct {
	store    store
	session  uint64 // random, not 0
	examples []example
	finished []delivery // in their order; an example is in it again if its record was lost
	done     int
	open     int      // examples that are neither done nor claimed
	queue    []uint32 // has all of those, the next one last
	claims   map[uint64]*claim
	longest  time.Duration // between a worker's call and its delivery
	losses   int
	changed  chan struct{} // closed at the next delivery

	bytes           int64   // of all records
	downloaded      int64   // bytes in replies
	firstDownloader uint64  // the first client that could use a swarm
	spread          *spread // nil without a swarm
}

type shelf struct {
	key    digest.Sum
	floats int
}

type example struct {
	Example
	*shelf
	position        // zero until it is done
	holder   uint64 // the client that has claimed it, or 0
}

func (e *example) isOpen() bool { return e.path == "" && e.holder == 0 }

type delivery struct {
	example uint32
	client  uint64 // 0: an earlier pass
}

// A claim has the examples that a client works on.
type claim struct {
	examples []uint32
	at       time.Time // of its last call
}

// newPass returns a pass without examples.
func newPass(s store) *pass {
	return &pass{store: s, session: maphash.String(maphash.MakeSeed(), "") | 1, claims: map[uint64]*claim{}, changed: make(chan struct{})}
}

// add adds a shelf's examples, and returns the bytes that those need which the store lacks.
func (p *pass) add(sh *shelf, all []Example) (missing int64) {
	wanted := make(map[digest.Sum]bool, len(all))
	for _, e := range all {
		wanted[e.Image] = true
	}
	found, first := p.store.find(sh.key, sh.floats, wanted), len(p.examples)
	var open []uint32
	for k, e := range all {
		p.examples = append(p.examples, example{Example: e, shelf: sh, position: found[e.Image]})
		if i := uint32(first + k); p.examples[i].isOpen() {
			open = append(open, i)
		} else {
			p.finished, p.done = append(p.finished, delivery{example: i}), p.done+1
		}
	}
	slices.Reverse(open)
	p.queue, p.open = append(open, p.queue...), p.open+len(open)
	return int64(len(open)) * int64(recordBytes(sh.floats))
}

// check returns an error if a request does not fit the pass.
func (p *pass) check(req *api.ShareFeaturesRequest) error {
	outside := func(i uint32) bool { return int(i) >= len(p.examples) }
	for _, f := range req.Delivered {
		if outside(f.Example) || len(f.Values) != 4*p.examples[f.Example].floats {
			return fmt.Errorf("%d bytes of features for example %d of %d", len(f.Values), f.Example, len(p.examples))
		}
	}
	if slices.ContainsFunc(req.Held, outside) || req.Session == p.session && int(req.Cursor) > len(p.finished) {
		return errors.New("claims or a cursor beyond the examples")
	}
	return nil
}

// deliver stores the features of a request that are new.
func (p *pass) deliver(req *api.ShareFeaturesRequest, now time.Time) error {
	if c := p.claims[req.Client]; c != nil && len(req.Delivered) > 0 {
		p.longest = max(p.longest, now.Sub(c.at))
	}
	for rest := req.Delivered; len(rest) > 0; {
		sh := p.examples[rest[0].Example].shelf
		var records []byte
		var fresh []uint32
		for ; len(rest) > 0 && p.examples[rest[0].Example].shelf == sh; rest = rest[1:] {
			if f := rest[0]; p.examples[f.Example].path == "" && !slices.Contains(fresh, f.Example) {
				records, fresh = appendRecord(records, p.examples[f.Example].Image, f.Values), append(fresh, f.Example)
			}
		}
		if fresh == nil {
			continue
		}
		path := p.store.path(sh.key, req.Worker, p.session)
		offset, err := write(path, records)
		if err != nil {
			return err
		}
		for k, i := range fresh {
			p.hold(i, req.Client)
			p.examples[i].position, p.examples[i].holder = position{path, offset + int64(k*recordBytes(sh.floats))}, 0
			p.finished, p.done = append(p.finished, delivery{i, req.Client}), p.done+1
		}
		close(p.changed)
		p.changed = make(chan struct{})
	}
	return nil
}

// hold gives an example to a client, and reports whether it was open.
func (p *pass) hold(i uint32, client uint64) bool {
	if !p.examples[i].isOpen() {
		return false
	}
	p.examples[i].holder, p.open = client, p.open-1
	return true
}

func (p *pass) reopen(i uint32) {
	p.examples[i].position, p.examples[i].holder = position{}, 0
	p.queue, p.open = append(p.queue, i), p.open+1
}

// release ends a client's claims.
func (p *pass) release(client uint64) {
	if c := p.claims[client]; c != nil {
		for _, i := range slices.Backward(c.examples) {
			if p.examples[i].holder == client {
				p.reopen(i)
			}
		}
		delete(p.claims, client)
	}
}

// claim renews the claims that a client says it holds, and returns further ones. Others that it
// had are from a lost response.
func (p *pass) claim(req *api.ShareFeaturesRequest, now time.Time) (claimed []uint32) {
	p.release(req.Client)
	own := &claim{at: now}
	for _, i := range req.Held {
		if p.hold(i, req.Client) {
			own.examples = append(own.examples, i)
		}
	}
	if p.open == 0 {
		for _, client := range slices.Sorted(maps.Keys(p.claims)) {
			if now.Sub(p.claims[client].at) > max(leastPatience, patienceFactor*p.longest) {
				p.release(client)
			}
		}
	}
	p.claims[req.Client] = own
	for n := min(int(req.Want), max(leastClaim, p.open/(2*len(p.claims)))); len(claimed) < n && len(p.queue) > 0; {
		last := len(p.queue) - 1
		if i := p.queue[last]; p.hold(i, req.Client) {
			claimed = append(claimed, i)
		}
		p.queue = p.queue[:last]
	}
	own.examples = append(own.examples, claimed...)
	return claimed
}

// download adds the features that others have finished since the reply's cursor. An example whose
// record is lost is computed again.
func (p *pass) download(reply *api.ShareFeaturesResponse, client uint64) error {
	var from reader
	defer from.close()
	for bytes := 0; int(reply.Cursor) < len(p.finished) && bytes < downloadBytes; reply.Cursor++ {
		d := p.finished[reply.Cursor]
		e := &p.examples[d.example]
		if d.client == client || e.path == "" {
			continue
		}
		if values := from.read(e.position, e.Image, e.floats); values != nil {
			reply.Features, bytes = append(reply.Features, &api.Feature{Example: d.example, Label: uint32(e.Label), Values: values}), bytes+len(values)
			p.downloaded += int64(len(values))
		} else if p.losses++; p.losses > len(p.examples) {
			return errors.New("the features that are written cannot be read back")
		} else {
			p.reopen(d.example)
			p.done--
		}
	}
	return nil
}
