package nn

// A grouping says how many images go through which operators together. It changes no bits.
//
// In the first layers the maps are large and the weights few, so images take them one by one, and
// their maps stay in the cache. In the last layers it is the other way round, so a group of images
// shares each reading of the weights.
type grouping struct {
	early int // images that go through the early operators together
	late  int // the first late operator
	group int // images that go through the late operators together, at most
	// apart is how many images each team of threads needs at least. With
	// fewer, it is faster if each thread reads only its part of the weights.
	apart int
}

const (
	earlyFloats        = 128 << 10 // of the largest maps of the early images: half a second-level cache
	minGroup, maxGroup = 8, 64
	// Reading more weights than any cache holds takes longer than fewProducts multiply-adds with each.
	cachedParams, fewProducts = 16 << 20, 64
	laneImages                = 16 // that the lanes compute at a time
)

// newGrouping returns the grouping for a network's chain and its number of parameters.
func newGrouping(c *chain, params int) grouping {
	g, largest := grouping{late: len(c.links), apart: 2}, 1
	for i, l := range c.links {
		end := params
		if i+1 < len(c.links) {
			end = c.links[i+1].first
		}
		if end-l.first > max(l.in.Len()+l.out.Len(), earlyFloats) {
			g.late = i
			break
		}
		largest = max(largest, l.in.Len(), l.out.Len())
	}
	macs := 0
	for _, l := range c.links {
		macs += l.macs
	}
	if params > cachedParams && macs < fewProducts*params {
		g.apart = minGroup
	}
	g.early = min(max(earlyFloats/largest, 1), maxGroup)
	if _, ok := c.links[0].op.(*lanes); ok {
		g.early = (g.early + laneImages - 1) / laneImages * laneImages
	}
	g.group = max(g.early, minGroup)
	return g
}
