package data

// Mirrors reports whether Train horizontally flips training example i in an epoch.
func (p *Preparation) Mirrors(epoch, i int) bool {
	return p.augment.Flip && p.augment.draw(epoch, i).flip
}
