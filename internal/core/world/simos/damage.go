package simos

import "fmt"

// DamageDisk is simdisk.Disk.Damage for a host that is down. k may be nil.
func (k *Kernel) DamageDisk(host string, seed int, truncate bool) string {
	if k == nil {
		return ""
	}
	what, err := k.storage.Disk(host).Damage(seed, truncate)
	if err != nil {
		k.Abort(fmt.Sprintf("the files of %s cannot be damaged: %v", host, err))
	}
	return what
}
