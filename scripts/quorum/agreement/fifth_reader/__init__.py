"""The fifth-reader test: does a model agree with the readers as well as they do with each other?

`endpoints` measures and estimates, `safeguards` looks for what would make these numbers mislead,
`judging` gives the verdict, `wording` puts it into sentences, and `power` says how many patients
are needed. docs/explanations/fifth-reader.md explains and validates the method.

Source: Obuchowski 2014, PubMed 25300725; Hu 2025, doi 10.1117/1.JMI.12.5.055003; Piaggio 2012, doi
10.1001/jama.2012.87802.
"""
