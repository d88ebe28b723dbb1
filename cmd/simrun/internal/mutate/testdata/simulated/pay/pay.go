package pay

func Charge(charge func()) {
	charge()
}
