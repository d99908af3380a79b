package stories

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/keys"
	"convoy/test/clustertest"
)

// numbered has the images first to end.
type numbered struct{ first, end int }

func (s numbered) Len() int { return s.end - s.first }

func (s numbered) Example(i int, pixels []byte) int {
	clear(pixels)
	pixels[0] = byte(s.first + i)
	return i % 2
}

// A user learns nothing about the images of another's sets, neither from uploads nor from the list.
func TestVersionsOfASet(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Keys: true})
	ctx, _ := testenv.PatientContext(t)
	ada, bob := c.Dial(c.Authority.Key(keys.User, "ada")), c.Dial(c.Authority.Key(keys.User, "bob"))
	version := func(first, end int) *data.Set {
		set, err := core.Import(data.Manifest{Name: "small", Classes: 10, Channels: 3, Height: 28, Width: 28}, numbered{first, end}, numbered{200, 204})
		c.Must(err, "import")
		return set
	}
	submit := func(by *client.Client, set *data.Set) string {
		sum := set.Manifest.Digest().String()
		_, err := by.Submit(ctx, client.Submission{RequestID: sum, File: []byte(clustertest.Job(1, 1)), Data: set})
		c.Must(err, "submit")
		return sum
	}
	known := func(by *client.Client, set *data.Set) (images int) {
		request := &api.KnownImagesRequest{Manifest: set.Manifest.Canonical(), MissingBytes: set.Manifest.Bytes()}
		lists, err := api.NewPatchesClient(by.Connections()[c.Leader()[1]-'1']).KnownImages(ctx, request)
		for err == nil {
			var list *api.ShardImages
			list, err = lists.Recv()
			images += len(list.GetHashes())
		}
		if !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		return images
	}

	first, second := submit(ada, version(0, 20)), version(2, 25)
	if own, others := known(ada, second), known(bob, second); own != 24 || others != 0 {
		t.Errorf("the owner learns of %d images and another user of %d, want 24 and 0", own, others)
	}
	sums := []string{first, submit(ada, second), submit(bob, version(2, 26))}
	for who, want := range map[*client.Client][]*api.SetChange{
		ada: {nil, {Added: 5, Removed: 2}, nil}, bob: {nil, nil, nil}, c.Client: {nil, {Added: 5, Removed: 2}, {Added: 1}},
	} {
		usage, err := who.Usage(ctx, &api.UsageRequest{Sets: true, Compare: true})
		c.Must(err, "list")
		for i, examples := range []uint32{24, 27, 28} {
			got := usage.Sets[len(sums)-1-i] // the largest first
			if got.Manifest != sums[i] || got.Examples != examples || got.UploadedUnixNanos == 0 || i > 0 && got.Previous != sums[i-1] || !proto.Equal(got.Change, want[i]) {
				t.Errorf("version %d is %v, want the change %v", i, got, want[i])
			}
		}
	}
}

// labelledByNumber has the images first to end. An image's label is its number modulo 2, unless it is one of swapped.
type labelledByNumber struct {
	numbered
	swapped []int
}

func (s labelledByNumber) Example(i int, pixels []byte) int {
	s.numbered.Example(i, pixels)
	if slices.Contains(s.swapped, s.first+i) {
		i++
	}
	return (s.first + i) % 2
}

func TestOtherSplitsAreTheSameVersionButOtherLabelsOrImagesAreNot(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 1})
	ctx, _ := testenv.PatientContext(t)
	upload := func(first, firstTest int, swapped ...int) string {
		train, test := labelledByNumber{numbered{first, firstTest}, swapped}, labelledByNumber{numbered{firstTest, first + 24}, swapped}
		set, err := core.Import(data.Manifest{Name: "small", Classes: 10, Channels: 3, Height: 28, Width: 28}, train, test)
		c.Must(err, "import")
		sum := set.Manifest.Digest().String()
		_, err = c.Client.Submit(ctx, client.Submission{RequestID: sum, File: []byte(clustertest.Job(1, 1)), Data: set})
		c.Must(err, "submit")
		return sum
	}
	original, divided, corrected, replaced := upload(0, 20), upload(0, 16), upload(0, 18, 2, 3), upload(2, 20)
	usage, err := c.Client.Usage(ctx, &api.UsageRequest{Sets: true})
	c.Must(err, "list")
	got := map[string]string{}
	for _, set := range usage.Sets {
		got[set.Manifest] = set.Version
	}
	if want := map[string]string{original: original, divided: original, corrected: corrected, replaced: replaced}; !maps.Equal(got, want) {
		t.Errorf("the versions are %v, want %v", got, want)
	}
}

// A held-out photo is also stored as fitted to the network's input, so its bytes depend on its split.
func TestPhotosAreComparedWhateverTheirSplit(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 1})
	ctx, _ := testenv.PatientContext(t)
	// upload stores the photos 0 to 23, of which the last ones are the test split. It replaces photos by others.
	upload := func(firstTest int, replacements map[int]int) string {
		files := map[string][]byte{}
		for i := range 24 {
			split, seed := "train", i
			if i >= firstTest {
				split = "test"
			}
			if other, isReplaced := replacements[i]; isReplaced {
				seed = other
			}
			pixels := make([]byte, 3*90*120)
			_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(pixels)
			files[fmt.Sprintf("%s/%c/%d.ppm", split, 'a'+i%2, i)] = append([]byte("P6 120 90 255\n"), pixels...)
		}
		set, err := data.OpenWith(ctx, "small", datafiles.Write(t, files), data.Options{KeepAspect: true, FitHeight: 28, FitWidth: 28, FitFor: job.Input{Fit: job.FitCrop}})
		c.Must(err, "open")
		if set.Manifest.Fitted == "" {
			t.Fatal("the test photos are not fitted")
		}
		c.Submit("model: {layers: [{type: flatten}, {type: linear, out: 2}]}\ndata: {name: small, dir: .}\ninput: {resize: 28, fit: crop}\nepochs: 1\n", set)
		return set.Manifest.Digest().String()
	}
	original, divided := upload(20, nil), upload(16, nil)
	replaced, swapped := upload(20, map[int]int{0: 100}), upload(20, map[int]int{0: 100, 22: 23, 23: 22})
	usage, err := c.Client.Usage(ctx, &api.UsageRequest{Sets: true, Compare: true})
	c.Must(err, "list")
	type listed struct {
		version        string
		added, removed uint32
	}
	got := map[string]listed{}
	for _, set := range usage.Sets {
		got[set.Manifest] = listed{set.Version, set.Change.GetAdded(), set.Change.GetRemoved()}
	}
	want := map[string]listed{original: {version: original}, divided: {version: original}, replaced: {replaced, 1, 1}, swapped: {version: swapped}}
	if !maps.Equal(got, want) {
		t.Errorf("the sets are %v, want %v", got, want)
	}
}
