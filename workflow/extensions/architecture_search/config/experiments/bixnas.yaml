# BiX-Net: a recurrent U-Net with skips in both directions; search_skips can find others (Wang 2021).
network: {name: bixnas}  # by default BiO-Net's skips, between equal levels
