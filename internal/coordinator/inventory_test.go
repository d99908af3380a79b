package coordinator

import (
	"testing"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/ps/control"
)

// A dataset may have the name and the shape of a blob's manifest.
func TestDataSetThatResemblesABlob(t *testing.T) {
	blob, err := core.NewBlob([]byte("weights"))
	if err != nil {
		t.Fatal(err)
	}
	weights, images := blob.Manifest(), blob.Manifest()
	images.Classes = 2
	v := &storageInventory{datasetsByDigest: map[string]datasetDiskUsage{}, refCountByFile: map[string]int{}}
	finds := func(name string, want core.Manifest, kind api.SetKind) {
		t.Helper()
		if set, err := v.findDatasetToDelete(name); err != nil || set.Manifest != want.Digest().String() || set.Kind != kind {
			t.Errorf("%q is %v, %v: want %.12s of kind %v", name, set, err, want.Digest(), kind)
		}
	}
	v.addDataset(weights.Digest().String(), control.DatasetInfo{}, weights)
	finds(core.BlobName, weights, api.SetKind_SET_KIND_BLOB)
	v.addDataset(images.Digest().String(), control.DatasetInfo{}, images)
	finds(core.BlobName, images, api.SetKind_SET_KIND_DATA)
	finds(weights.Digest().String()[:8], weights, api.SetKind_SET_KIND_BLOB)
	if v.blobCount != 1 {
		t.Errorf("%d blobs, want 1", v.blobCount)
	}
}
