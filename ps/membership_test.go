package ps

import (
	"testing"

	"convoy/internal/lists"
	"convoy/ps/raftnode"
)

// A voter that has missed a change of members is no help to those that were given
// their vote by it.
func TestWhoKnowsTheMembers(t *testing.T) {
	now := []raftnode.Member{{ID: "a", Voter: true}, {ID: "b", Voter: true}}
	for name, c := range map[string]struct {
		list []raftnode.Member
		want bool
	}{
		"the same":              {now, true},
		"before b had its vote": {[]raftnode.Member{now[0], {ID: "b"}}, false},
		"before b was added":    {now[:1], false},
		"nothing":               {nil, false},
	} {
		if got := sameMemberIDsAndSuffrage(lists.Map(c.list, memberToProto), now); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestIdentity(t *testing.T) {
	dir := t.TempDir()
	if id, err := ReadIdentity(dir); id != (Identity{}) || err != nil {
		t.Errorf("an empty folder says %v, %v", id, err)
	}
	for _, want := range []Identity{{"a", "convoy", "one"}, {"b", "convoy", "two"}} {
		if err := WriteIdentity(dir, want); err != nil {
			t.Fatal(err)
		}
		if id, err := ReadIdentity(dir); id != want || err != nil {
			t.Errorf("the folder says %v, %v, want %v", id, err, want)
		}
	}
	if raftnode.HasLog(dir) {
		t.Error("a folder without a log has one")
	}
}
