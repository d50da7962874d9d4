"""The reader of chest CTs. Start with `reading`.

It opens a scan with `quorum.chest.series`, and takes it through these folders:

    lungs         where the lungs are, and what limits their reading
    candidates    where there may be nodules and masses
    masks         each candidate's mask
    measurements  its size, density and ratings
    follow_up     its change since earlier scans
    guidelines    Lung-RADS, Fleischner, the Brock model, and the order of findings
    outputs       tables, the report, DICOM SEG and SR

`models` runs the pretrained ONNX files, or your own. `page` has the report and its viewer, and
`read_scan` is the command. None of these needs PyTorch, unlike the rest:

    tasks, datasets  what the pretrained networks learn, and from what
    export           trained models as ONNX files for the reader
    prediction       trained ensembles in the reader, for `quorum predict`
    pretraining      the scores and the card of the pretrained models
"""
