// Package features is the leader's side of distributed feature extraction. If a job's first layers are
// frozen, its workers compute the outputs of those layers (the features) before training, each example
// once. This package divides the examples among the workers, and stores and distributes the features.
//
// Workers claim a few examples at a time, so fast workers do more. The claims of an unresponsive worker go
// to the others. Features are stored under two hashes: a key that covers the frozen weights and the
// preprocessing, and the hash of the image. So the trials of a sweep, later jobs and later versions of a
// dataset reuse them. The store is only a local cache, of which neither the Raft log nor the ledger knows.
// If it is lost, the workers compute the same bits again.
//
// Each epoch is shuffled completely, so every worker that trains needs all features. Several workers
// download them from each other through a swarm. A single worker receives them in the responses to its
// requests.
//
// To the scheduler, a feature extraction is a long first step. In knowledge distillation, the teacher's
// logits are computed before the features, and are divided in the same way. A training step computes any
// features that the worker still lacks.
//
// # Files
//
// Start reading at Cache.HandleShareRequest in features.go.
//
//	features.go      Cache, which handles the workers' requests
//	pass.go          extractionPass, which tracks the claims and deliveries of one extraction
//	swarm.go         the peer-to-peer distribution of finished features
//	store.go         the files on disk
//	collect.go       garbage collection
//	client_store.go  direct access to the files, for a client that prepares a job
package features

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/system/host"
)

const (
	// maxFloatsPerExample limits the features of one example, and so the size of a record on disk.
	maxFloatsPerExample = 1 << 16
	// maxTablesPerPass limits the feature tables in one request. A job needs one table for each dataset
	// split, so the limit only stops invalid requests.
	maxTablesPerPass = 8
	// longPollTimeout is how long a request blocks if it has neither work nor features to return. A much
	// shorter time would make idle workers spin, and a longer one would delay the takeover of expired claims.
	longPollTimeout = 100 * time.Millisecond
	// idlePassTimeout is how long an extraction pass stays in memory after its last request. A later
	// request must rebuild the pass by scanning the stored features.
	idlePassTimeout = time.Minute
)

// MaxStoreBytes limits the size of the stored features in one folder. It leaves space for ResNet-50's features
// of ImageNet, which take 11 GB.
const MaxStoreBytes = 16 << 30

// ErrInvalidRequest is wrapped by the errors for malformed requests, which no worker of this release sends.
var ErrInvalidRequest = errors.New("invalid request")

// An Example identifies one example of a dataset by the hash of its stored image, and holds its label.
type Example struct {
	ImageDigest digest.Sum
	Label       int
}

// Options configures a Cache.
type Options struct {
	// Dir is the folder in which the Cache stores its feature files. The Cache
	// creates it on first use.
	Dir string
	// MaxDiskBytes is the maximum total size of the feature files on disk, in bytes.
	MaxDiskBytes int64
	// CheckFreeSpace returns an error if the disk lacks the space for this many more
	// bytes of feature files.
	CheckFreeSpace func(bytes int64) error
	// ListExamples lists the examples of one split of the dataset whose manifest has the given hash.
	ListExamples func(manifestDigest digest.Sum, split string) ([]Example, error)
}

// A Cache stores extracted features on the coordinator's disk, and coordinates the running extraction
// passes. It is safe for concurrent use. The lock order is filesMu, activePass.mu, Cache.mu.
type Cache struct {
	opts Options

	// mu guards the Cache's three maps below. It is never held during I/O.
	mu         sync.Mutex
	passesByID map[digest.Sum]*activePass
	// quarantinedIncarnationByWorker maps the name of a quarantined worker,
	// whose results are not trusted, to the ID of that worker's process.
	quarantinedIncarnationByWorker map[string]string
	// workersWithFilesToPurge is the set of quarantined workers whose feature files may
	// still be on disk.
	workersWithFilesToPurge map[string]bool

	// filesMu protects the feature files. It is read-locked while the Cache
	// handles a worker's request, and write-locked while the Cache deletes
	// files.
	filesMu sync.RWMutex
}

// An activePass is an extraction pass that the Cache holds in memory, with the lock that serialises its
// requests.
type activePass struct {
	// Cache.mu, and not the activePass's own mutex, guards the fields
	// lastRequestAt and swarmOffer.
	lastRequestAt time.Time
	swarmOffer    swarmOffer

	mu sync.Mutex
	// mu guards the embedded extractionPass, which is nil until the first
	// request of a worker has started the pass
	*extractionPass
}

// New returns a Cache with no running passes. It does not access the disk.
func New(o Options) *Cache {
	return &Cache{opts: o, passesByID: map[digest.Sum]*activePass{}, quarantinedIncarnationByWorker: map[string]string{}, workersWithFilesToPurge: map[string]bool{}}
}

// QuarantineWorker quarantines one process (incarnation) of a worker, and reports
// whether the process was not quarantined before. The Cache rejects that
// process's requests, and no later call of Cache.HandleShareRequest returns any feature that
// the worker has delivered. The method does not wait for the disk: Cache.PurgeIdlePassesAndQuarantined
// deletes the files.
func (c *Cache) QuarantineWorker(worker, incarnation string) (isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if was, known := c.quarantinedIncarnationByWorker[worker]; known && was == incarnation {
		return false
	}
	c.quarantinedIncarnationByWorker[worker], c.workersWithFilesToPurge[worker] = incarnation, true
	return true
}

// PurgeIdlePassesAndQuarantined drops idle extraction passes from memory, and deletes the feature files of
// quarantined workers. After such a deletion, all passes restart from the remaining files.
func (c *Cache) PurgeIdlePassesAndQuarantined() error {
	c.mu.Lock()
	maps.DeleteFunc(c.passesByID, func(_ digest.Sum, pass *activePass) bool { return time.Since(pass.lastRequestAt) > idlePassTimeout })
	clean := len(c.workersWithFilesToPurge) == 0
	c.mu.Unlock()
	if clean {
		return nil
	}
	c.filesMu.Lock()
	defer c.filesMu.Unlock()
	c.mu.Lock()
	workers := maps.Clone(c.workersWithFilesToPurge)
	c.mu.Unlock()
	for worker := range workers {
		if err := diskStore(c.opts.Dir).removeWorkerFiles(worker); err != nil {
			return fmt.Errorf("remove the features of %s, which is quarantined: %w", worker, err)
		}
		c.mu.Lock()
		delete(c.workersWithFilesToPurge, worker)
		clear(c.passesByID)
		c.mu.Unlock()
	}
	return nil
}

// HandleShareRequest handles a worker's ShareFeatures request for the dataset with the given
// manifest hash. It stores the delivered features, assigns further examples,
// and returns features that other workers have computed. If the worker has
// nothing to do, the call blocks briefly. After an error the worker should
// continue on its own.
func (c *Cache) HandleShareRequest(ctx context.Context, manifest digest.Sum, req *api.ShareFeaturesRequest) (*api.ShareFeaturesResponse, error) {
	if err := c.PurgeIdlePassesAndQuarantined(); err != nil {
		return nil, err
	}
	reply, changed, err := c.processShareFeaturesRequest(manifest, req)
	if err == nil && len(req.Held)+len(reply.Claimed)+len(reply.Features) == 0 && reply.Done < reply.Total {
		select {
		case <-changed:
		case <-time.After(longPollTimeout):
		case <-ctx.Done():
		}
	}
	return reply, err
}

// processShareFeaturesRequest does the work of Cache.HandleShareRequest without blocking. The returned
// channel is closed when the next features are delivered.
func (c *Cache) processShareFeaturesRequest(manifest digest.Sum, req *api.ShareFeaturesRequest) (reply *api.ShareFeaturesResponse, changed <-chan struct{}, err error) {
	c.filesMu.RLock()
	defer c.filesMu.RUnlock()
	pass, err := c.findOrCreatePass(manifest, req)
	if err != nil {
		return nil, nil, err
	}
	pass.mu.Lock()
	defer pass.mu.Unlock()
	if pass.extractionPass == nil {
		if pass.extractionPass, err = c.startPass(manifest, req.Shelves); err != nil {
			return nil, nil, err
		}
	}
	if err := pass.validateRequest(req); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrInvalidRequest, err)
	}
	reply = &api.ShareFeaturesResponse{Session: pass.sessionID, Total: uint32(len(pass.examples))}
	if req.Session == pass.sessionID {
		reply.Cursor = req.Cursor
	}
	reply.Swarm = req.Download && req.Swarm && c.maybeOfferSwarm(pass, req.Client)
	if err = pass.storeDeliveries(req, time.Now()); err == nil && req.Download && !reply.Swarm {
		err = pass.addFeaturesToReply(reply, req.Client)
	}
	pass.publishPieces()
	reply.Claimed, reply.Done = pass.renewAndExtendClaim(req, time.Now()), uint32(pass.numStoredExamples)
	return reply, pass.featuresStoredCh, err
}

// findOrCreatePass validates a request, and returns the extraction pass that it belongs to. Jobs with the
// same dataset and the same feature tables share one pass.
func (c *Cache) findOrCreatePass(manifest digest.Sum, req *api.ShareFeaturesRequest) (*activePass, error) {
	if req.Client == 0 || len(req.Shelves) == 0 || len(req.Shelves) > maxTablesPerPass {
		return nil, fmt.Errorf("%w: client %d has %d shelves", ErrInvalidRequest, req.Client, len(req.Shelves))
	}
	name := manifest[:]
	for _, table := range req.Shelves {
		if len(table.Key) != imageDigestBytes || table.Floats == 0 || table.Floats > maxFloatsPerExample {
			return nil, fmt.Errorf("%w: a shelf has a key of %d bytes, and %d floats", ErrInvalidRequest, len(table.Key), table.Floats)
		}
		name = fmt.Appendf(name, "%x %q %d ", table.Key, table.Split, table.Floats)
	}
	id := digest.Of(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if incarnation, is := c.quarantinedIncarnationByWorker[req.Worker]; is && incarnation == req.Incarnation {
		return nil, fmt.Errorf("%s is quarantined", req.Worker)
	}
	if c.passesByID[id] == nil {
		c.passesByID[id] = &activePass{}
	}
	c.passesByID[id].lastRequestAt = time.Now()
	return c.passesByID[id], nil
}

// startPass creates an extraction pass in which examples with stored features already count as done. It
// evicts old feature files to make space for the missing features.
func (c *Cache) startPass(manifest digest.Sum, tables []*api.FeatureShelf) (*extractionPass, error) {
	p := newExtractionPass(diskStore(c.opts.Dir))
	var totalBytes, missingBytes int64
	for _, table := range tables {
		examples, err := c.opts.ListExamples(manifest, table.Split)
		if err != nil {
			return nil, err
		}
		if totalBytes += int64(len(examples)) * int64(recordBytes(int(table.Floats))); totalBytes > c.opts.MaxDiskBytes {
			return nil, fmt.Errorf("the features take more than the %s of the cache", host.Bytes(c.opts.MaxDiskBytes))
		}
		missingBytes += p.addTable(&featureTableSpec{digest.Sum(table.Key), int(table.Floats)}, examples)
	}
	p.totalRecordBytes = totalBytes
	if missingBytes == 0 {
		return p, nil
	}
	if err := errors.Join(p.store.evictToLimit(c.opts.MaxDiskBytes-missingBytes), c.opts.CheckFreeSpace(missingBytes)); err != nil {
		return nil, err
	}
	return p, nil
}
