"""What do the files hold? `reading` loads a case, and `survey` summarises each of them."""
