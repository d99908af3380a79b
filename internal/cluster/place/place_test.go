package place

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"convoy/digest"
	"convoy/internal/test/s3test"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestNames(t *testing.T) {
	root := filepath.Join(t.TempDir(), "data")
	a, err := NewAllowlist(root, "s3://b/data/", "s3://whole")
	must(t, err)
	for name, want := range map[string]bool{
		root: true, root + "/a/b": true, root + "/a/../b": true, "s3://b/data": true, "S3://b/data/a/": true, "s3://whole/a": true, "s3://whole": true,
		root + "-private": false, root + "/../private": false, filepath.Dir(root): false, "data": false, "": false, root + "/a\nb": false,
		"s3://b/data-private": false, "s3://b": false, "s3://b/data/../private": false, "s3://b/data//a": false, `s3://b/data/..\a`: false,
		"s3://b2/data": false, "s3://whole/../b": false, "s3://id:secret@b/data": false, "https://b/data": false,
		root + strings.Repeat("/a", maxLocationPathBytes): false,
	} {
		_, err := a.Open(name)
		if want != (err == nil) || !want && (!errors.Is(err, ErrOutsideAllowlist) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{"", "s3://", "s3://b/a/../c", "s3://id:secret@b", "https://id:secret@host/b"} {
		if _, err := NewAllowlist(name); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("allowing %q: %v", name, err)
		}
	}
}

// A link may lead anywhere within an allowed folder. The error for another one does not depend on
// what is at its end.
func TestLinks(t *testing.T) {
	dir, content := t.TempDir(), []byte("shard")
	shardDigest, root := digest.Of(content), filepath.Join(dir, "data")
	shard := filepath.Join("shards", shardDigest.String())
	for _, set := range []string{"data/set", "private"} {
		must(t, os.MkdirAll(filepath.Join(dir, set, "shards"), 0o755))
		must(t, os.WriteFile(filepath.Join(dir, set, shard), content, 0o600))
	}
	must(t, os.MkdirAll(filepath.Join(root, "file", "shards"), 0o755))
	for link, to := range map[string]string{
		"inside": "set", "exists": "../private", "absent": "../nothing", "rooted": filepath.Join(dir, "private"),
		filepath.Join("file", shard): filepath.Join("../../../private", shard),
	} {
		if err := os.Symlink(to, filepath.Join(root, link)); err != nil {
			t.Skip(err)
		}
	}
	a, err := NewAllowlist(root)
	must(t, err)
	read := func(set string) error {
		p, err := a.Open(filepath.Join(root, set))
		must(t, err)
		_, err = p.ReadShard(t.Context(), shardDigest)
		if part := p.ReadShardRange(t.Context(), shardDigest, make([]byte, 1), 0); (part == nil) != (err == nil) {
			t.Errorf("%s: the shard gives %v, and a part %v", set, err, part)
		}
		return err
	}
	must(t, read("inside"))
	texts := map[string]bool{}
	for _, set := range []string{"exists", "absent", "rooted", "file"} {
		err := read(set)
		if !errors.Is(err, ErrOutsideAllowlist) {
			t.Fatalf("%s: %v", set, err)
		}
		texts[strings.Replace(err.Error(), filepath.Join(root, set), "", 1)] = true
	}
	if len(texts) != 1 {
		t.Errorf("the errors differ: %v", texts)
	}
}

func TestCorrectedProfile(t *testing.T) {
	content, profile := []byte("shard"), filepath.Join(t.TempDir(), "credentials")
	shardDigest := digest.Of(content)
	s3test.Start(t).Put("set/shards/"+shardDigest.String(), content)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", profile)
	use := func(key string) {
		must(t, os.WriteFile(profile, fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", key, s3test.SecretKey), 0o600))
	}
	a, err := NewAllowlist("s3://sets")
	must(t, err)
	p, err := a.Open("s3://sets/set")
	must(t, err)
	use("WRONG")
	if _, err := p.ReadShard(t.Context(), shardDigest); !IsPermanentError(err) || !strings.HasPrefix(err.Error(), "s3://sets/set: ") {
		t.Fatalf("with a wrong key: %v", err)
	}
	use(s3test.AccessKey)
	a.s3Client.createdAt = time.Time{}           // as after minS3ClientLifetime
	_, _ = p.ReadShard(t.Context(), shardDigest) // the old client's last attempt
	_, err = p.ReadShard(t.Context(), shardDigest)
	must(t, err)
}
