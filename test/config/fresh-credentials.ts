/** The quick test files share their modules, so one file's password would be hidden in the texts of the next. */
import { forgetCredentials } from '../../src/base/thrown.js'

forgetCredentials()
