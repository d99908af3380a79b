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
	// minClaimTimeout is the shortest silence after which a worker's claimed examples go to other workers.
	// A shorter timeout would repeat the work of healthy workers, and a longer one would delay the pass's end.
	minClaimTimeout = 2 * time.Second
	// claimTimeoutFactor extends the claim timeout for slow workers: a claim also lasts at least this many
	// times as long as the slowest delivery so far has taken.
	claimTimeoutFactor = 3
	// minClaimExamples is the size to which claims shrink near the end of a pass. Small claims let all workers
	// finish together, but each claim costs a request.
	minClaimExamples = 4
	// maxFeatureBytesPerResponse limits the features in one response, which may exceed it by one example. Other
	// requests of the pass wait while these features are read from disk.
	maxFeatureBytesPerResponse = 2 << 20
)

// An extractionPass divides the examples of one feature extraction among workers, and collects their
// features. Each example is unclaimed, claimed by one client, or done. A client is one worker's
// participation in the pass, with a random ID. The lock of the enclosing activePass guards all fields.
type extractionPass struct {
	store diskStore
	// sessionID identifies this run of the extraction pass. It is random and
	// never 0. A new ID tells the workers that the pass has restarted.
	sessionID uint64
	examples  []exampleExtractionState
	// deliveryLog lists the examples whose features are stored, in order of
	// delivery. An example recurs if its record on disk was lost and computed
	// again.
	deliveryLog       []featureDelivery
	numStoredExamples int
	// numUnclaimed counts the examples whose features are neither stored nor
	// assigned to a worker.
	numUnclaimed int
	// unclaimedStack holds the indices of all examples that still need a
	// worker, with the next one to assign on top. It may also hold examples
	// that have been claimed or finished since.
	unclaimedStack []uint32
	claimsByClient map[uint64]*workClaim
	// slowestDeliveryTime is the longest time so far between a worker's request and
	// that worker's next delivery of features.
	slowestDeliveryTime time.Duration
	numLostRecords      int
	// featuresStoredCh wakes the workers' waiting requests. It is closed and
	// replaced whenever new features are stored.
	featuresStoredCh chan struct{}

	// totalRecordBytes is the disk space that the feature records of all
	// examples in the pass take.
	totalRecordBytes int64
	// bytesSentInResponses is the total size of the features that the leader has
	// sent to workers in its responses.
	bytesSentInResponses int64
	// firstSwarmCapableClientID is the client ID of the first worker that offered to
	// download the features peer-to-peer, or 0 if none has.
	firstSwarmCapableClientID uint64
	// piecePublisher publishes the finished features for peer-to-peer download. It
	// is nil while the leader sends all features itself.
	piecePublisher *swarmPiecePublisher
}

// A featureTableSpec describes the features of one dataset split. Its key is the hash of the frozen weights
// and the preprocessing.
type featureTableSpec struct {
	key              digest.Sum
	floatsPerExample int
}

// An exampleExtractionState is the state of one example in an extraction pass.
type exampleExtractionState struct {
	Example
	*featureTableSpec
	// recordLocation says where the example's features are on disk, and is
	// zero until they are stored
	recordLocation
	// claimedByClientID is the client ID of the worker that is computing the example's
	// features, or 0 if no worker is.
	claimedByClientID uint64
}

func (e *exampleExtractionState) isUnclaimed() bool { return e.path == "" && e.claimedByClientID == 0 }

// A featureDelivery records which client computed the features of an example.
type featureDelivery struct {
	exampleIndex uint32
	// clientID identifies the worker that computed the example's features. It
	// is 0 if the features were already on disk when the extraction pass
	// started.
	clientID uint64
}

// A workClaim is a client's lease on the examples whose features it is computing.
type workClaim struct {
	exampleIndices []uint32
	// renewedAt is the time of the worker's last request, which renewed its
	// lease on the claimed examples.
	renewedAt time.Time
}

// newExtractionPass returns a pass with a random session ID and no examples.
func newExtractionPass(s diskStore) *extractionPass {
	return &extractionPass{store: s, sessionID: maphash.String(maphash.MakeSeed(), "") | 1, claimsByClient: map[uint64]*workClaim{}, featuresStoredCh: make(chan struct{})}
}

// addTable adds the examples of one feature table to the pass. Examples whose features are already on disk
// count as done. It returns the disk space that the other examples will need.
func (p *extractionPass) addTable(table *featureTableSpec, examples []Example) (missingBytes int64) {
	wanted := make(map[digest.Sum]bool, len(examples))
	for _, e := range examples {
		wanted[e.ImageDigest] = true
	}
	found, first := p.store.findRecords(table.key, table.floatsPerExample, wanted), len(p.examples)
	var unclaimed []uint32
	for k, e := range examples {
		p.examples = append(p.examples, exampleExtractionState{Example: e, featureTableSpec: table, recordLocation: found[e.ImageDigest]})
		if i := uint32(first + k); p.examples[i].isUnclaimed() {
			unclaimed = append(unclaimed, i)
		} else {
			p.deliveryLog, p.numStoredExamples = append(p.deliveryLog, featureDelivery{exampleIndex: i}), p.numStoredExamples+1
		}
	}
	slices.Reverse(unclaimed)
	p.unclaimedStack, p.numUnclaimed = append(unclaimed, p.unclaimedStack...), p.numUnclaimed+len(unclaimed)
	return int64(len(unclaimed)) * int64(recordBytes(table.floatsPerExample))
}

// validateRequest returns an error if a request names examples or a download cursor outside the pass, or
// delivers features of the wrong size.
func (p *extractionPass) validateRequest(req *api.ShareFeaturesRequest) error {
	outside := func(i uint32) bool { return int(i) >= len(p.examples) }
	for _, f := range req.Delivered {
		if outside(f.Example) || len(f.Values) != 4*p.examples[f.Example].floatsPerExample {
			return fmt.Errorf("%d bytes of features for example %d of %d", len(f.Values), f.Example, len(p.examples))
		}
	}
	if slices.ContainsFunc(req.Held, outside) || req.Session == p.sessionID && int(req.Cursor) > len(p.deliveryLog) {
		return errors.New("claims or a cursor beyond the examples")
	}
	return nil
}

// storeDeliveries appends the features in a request to the worker's files, and marks their examples as done.
// It ignores examples that are done already.
func (p *extractionPass) storeDeliveries(req *api.ShareFeaturesRequest, now time.Time) error {
	if c := p.claimsByClient[req.Client]; c != nil && len(req.Delivered) > 0 {
		p.slowestDeliveryTime = max(p.slowestDeliveryTime, now.Sub(c.renewedAt))
	}
	for rest := req.Delivered; len(rest) > 0; {
		table := p.examples[rest[0].Example].featureTableSpec
		var records []byte
		var fresh []uint32
		for ; len(rest) > 0 && p.examples[rest[0].Example].featureTableSpec == table; rest = rest[1:] {
			if f := rest[0]; p.examples[f.Example].path == "" && !slices.Contains(fresh, f.Example) {
				records, fresh = appendRecord(records, p.examples[f.Example].ImageDigest, f.Values), append(fresh, f.Example)
			}
		}
		if fresh == nil {
			continue
		}
		path := p.store.filePath(table.key, req.Worker, p.sessionID)
		offset, err := appendToFile(path, records)
		if err != nil {
			return err
		}
		for k, i := range fresh {
			p.tryClaimExample(i, req.Client)
			p.examples[i].recordLocation, p.examples[i].claimedByClientID = recordLocation{path, offset + int64(k*recordBytes(table.floatsPerExample))}, 0
			p.deliveryLog, p.numStoredExamples = append(p.deliveryLog, featureDelivery{i, req.Client}), p.numStoredExamples+1
		}
		close(p.featuresStoredCh)
		p.featuresStoredCh = make(chan struct{})
	}
	return nil
}

// tryClaimExample assigns an example to a worker (client) for feature
// extraction, and reports whether the example was still unclaimed.
func (p *extractionPass) tryClaimExample(exampleIndex uint32, client uint64) bool {
	if !p.examples[exampleIndex].isUnclaimed() {
		return false
	}
	p.examples[exampleIndex].claimedByClientID, p.numUnclaimed = client, p.numUnclaimed-1
	return true
}

func (p *extractionPass) requeueExample(exampleIndex uint32) {
	p.examples[exampleIndex].recordLocation, p.examples[exampleIndex].claimedByClientID = recordLocation{}, 0
	p.unclaimedStack, p.numUnclaimed = append(p.unclaimedStack, exampleIndex), p.numUnclaimed+1
}

// releaseClaim ends one worker's (client's) lease on examples, and queues the
// examples whose features it has not delivered for other workers.
func (p *extractionPass) releaseClaim(client uint64) {
	if c := p.claimsByClient[client]; c != nil {
		for _, i := range slices.Backward(c.exampleIndices) {
			if p.examples[i].claimedByClientID == client {
				p.requeueExample(i)
			}
		}
		delete(p.claimsByClient, client)
	}
}

// renewAndExtendClaim renews a client's claim on the examples that its request lists as held, and returns
// newly assigned examples. Claimed examples that the request does not list were assigned in a lost response,
// and are released. If no example is unclaimed, the expired claims of other clients are released too.
func (p *extractionPass) renewAndExtendClaim(req *api.ShareFeaturesRequest, now time.Time) (claimed []uint32) {
	p.releaseClaim(req.Client)
	claim := &workClaim{renewedAt: now}
	for _, i := range req.Held {
		if p.tryClaimExample(i, req.Client) {
			claim.exampleIndices = append(claim.exampleIndices, i)
		}
	}
	if p.numUnclaimed == 0 {
		for _, client := range slices.Sorted(maps.Keys(p.claimsByClient)) {
			if now.Sub(p.claimsByClient[client].renewedAt) > max(minClaimTimeout, claimTimeoutFactor*p.slowestDeliveryTime) {
				p.releaseClaim(client)
			}
		}
	}
	p.claimsByClient[req.Client] = claim
	for n := min(int(req.Want), max(minClaimExamples, p.numUnclaimed/(2*len(p.claimsByClient)))); len(claimed) < n && len(p.unclaimedStack) > 0; {
		last := len(p.unclaimedStack) - 1
		if i := p.unclaimedStack[last]; p.tryClaimExample(i, req.Client) {
			claimed = append(claimed, i)
		}
		p.unclaimedStack = p.unclaimedStack[:last]
	}
	claim.exampleIndices = append(claim.exampleIndices, claimed...)
	return claimed
}

// addFeaturesToReply adds to reply the features that other clients have delivered since the reply's cursor, and
// advances the cursor. If an example's record is missing or damaged on disk, the example is queued again.
func (p *extractionPass) addFeaturesToReply(reply *api.ShareFeaturesResponse, client uint64) error {
	var from recordReader
	defer from.close()
	for bytes := 0; int(reply.Cursor) < len(p.deliveryLog) && bytes < maxFeatureBytesPerResponse; reply.Cursor++ {
		d := p.deliveryLog[reply.Cursor]
		e := &p.examples[d.exampleIndex]
		if d.clientID == client || e.path == "" {
			continue
		}
		if values := from.readFeatures(e.recordLocation, e.ImageDigest, e.floatsPerExample); values != nil {
			reply.Features, bytes = append(reply.Features, &api.Feature{Example: d.exampleIndex, Label: uint32(e.Label), Values: values}), bytes+len(values)
			p.bytesSentInResponses += int64(len(values))
		} else if p.numLostRecords++; p.numLostRecords > len(p.examples) {
			return errors.New("the features that are written cannot be read back")
		} else {
			p.requeueExample(d.exampleIndex)
			p.numStoredExamples--
		}
	}
	return nil
}
