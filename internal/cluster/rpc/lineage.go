package rpc

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// This file creates and compares cluster IDs.
//
// A name and a certificate authority do not identify a cluster: a coordinator that has lost its data
// folder can bootstrap a second cluster with the same name and authority. So the first leader draws a
// random cluster ID, the origin. A disaster recovery or a restore from a backup adds a later generation
// to the origin. The recovered cluster then stays separate from any surviving members of the old cluster,
// while clients and workers can still recognise it as the old cluster's successor.
//
// A cluster ID has the form ORIGIN or ORIGIN.GENERATION. Later generations sort after earlier ones as
// strings.
//
// Coordinators work together only if they have the same generation. Logged-in clients and workers move on
// to later generations, and never go back.
//
// The tests are in the parent folder:
//
//	go test ./internal/cluster -run 'Generations|WithoutIdentity'

// ClusterIDMetadataKey is the gRPC metadata key under which a caller sends the ID of the cluster that it belongs to.
const ClusterIDMetadataKey = "convoy-cluster"

// WrongClusterReason is the reason in the gRPC error details when a call is rejected because the caller's cluster ID
// (see ClusterIDMetadataKey) is that of another cluster.
const WrongClusterReason = "OTHER_CLUSTER"

// The generation part of a cluster ID is its creation time in Unix milliseconds, as fixed-width
// hexadecimal, followed by a random salt. The salt distinguishes generations that have the same time.
const (
	generationTimeHexDigits = 12
	generationSaltLength    = 10
)

// NewClusterID returns a random ID for a newly bootstrapped cluster.
func NewClusterID() string { return rand.Text() }

// WithoutGeneration returns a cluster ID without its generation. That is the ID that the cluster had before any
// recovery or restore.
func WithoutGeneration(clusterID string) string {
	origin, _, _ := strings.Cut(clusterID, ".")
	return origin
}

// NextGenerationID returns the ID for a cluster that succeeds the cluster clusterID through a recovery or a
// restore. The new generation has the current time, so of two successors of one cluster, the later one
// takes precedence.
func NextGenerationID(clusterID string) string {
	return NextGenerationIDAt(clusterID, time.Now(), rand.Text())
}

// NextGenerationIDAt is NextGenerationID with an explicit time and salt, so that several coordinators can derive
// the same cluster ID. salt must have at least 26 characters. The new generation sorts after that of
// clusterID, even if the clock is behind.
func NextGenerationIDAt(clusterID string, at time.Time, salt string) string {
	if clusterID == "" { // clusters of the first release have no ID, so the successor gets a new origin
		return salt[:26]
	}
	origin, generation, _ := strings.Cut(clusterID, ".")
	before, _ := strconv.ParseInt(generation[:min(len(generation), generationTimeHexDigits)], 16, 64) // 0 if the cluster ID has no generation yet
	return fmt.Sprintf("%s.%0*x%s", origin, generationTimeHexDigits, max(at.UnixMilli(), before+1), salt[:generationSaltLength])
}

// IsSameOrLaterGeneration reports whether clusterID equals earlierID, or is a later generation of the same
// cluster.
func IsSameOrLaterGeneration(clusterID, earlierID string) bool {
	return WithoutGeneration(clusterID) == WithoutGeneration(earlierID) && clusterID >= earlierID
}

// IsLaterGeneration reports whether clusterID is a strictly later generation of the cluster with the ID
// earlierID: a successor through a recovery or a restore.
func IsLaterGeneration(clusterID, earlierID string) bool {
	return clusterID != earlierID && IsSameOrLaterGeneration(clusterID, earlierID)
}

// AreKnownAndDifferentClusterIDs reports whether two cluster IDs are both known (not empty) and
// are different.
func AreKnownAndDifferentClusterIDs(a, b string) bool { return a != "" && b != "" && a != b }
